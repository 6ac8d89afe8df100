"""The rows that use a queue through the SQS gateway. The client is Benchmarks/Sources/SQSLoad."""

import argparse
import contextlib
import http.client
import importlib
import json
import resource
import secrets
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import queues

# These have no type annotations.
fleet, processes, timing = map(importlib.import_module, ("fleet", "processes", "timing"))


@contextlib.contextmanager
def gateway(nodes: Any, *flags: str) -> Iterator[tuple[Any, int]]:
    """Yields a gateway's process and its port."""
    port, = processes.free_ports(1)
    command = [str(Path(fleet.BIN, "flotilla-sqs")), "--endpoints", nodes.endpoints, "--listen", f"127.0.0.1:{port}"]
    process = processes.Process([*command, *flags], Path(fleet.DATA, "sqs.log"))
    try:
        process.when("ready sqs")
        yield process, int(port)
    finally:
        process.kill()


@dataclass
class SQSLoad:
    """Signed requests on 64 connections. The processor time of the nodes includes the gateway."""

    operation: str

    @property
    def name(self) -> str:
        return f"sqs-{self.operation}/64"

    def run(self, options: argparse.Namespace, _tls: bool = False) -> dict[str, Any]:
        with fleet.Fleet() as nodes:
            nodes.start_cluster("jobs", "queue")
            keys, secret = Path(fleet.DATA, "access-keys"), secrets.token_hex(20)
            keys.touch(0o600)
            keys.write_text(f"bench {secret}\n")
            with gateway(nodes, "--access-keys-file", str(keys)) as (process, port):
                words = [Path(fleet.BIN, "SQSLoad"), port, "bench", secret, self.operation, 64,
                         options.seconds or timing.SECONDS, queues.BODY_BYTES]
                return queues.run_client(list(map(str, words)), [*nodes.nodes.values(), process])


@dataclass
class WaitingPolls:
    """The processor time for one long poll on each of many empty queues."""

    count: int

    @property
    def name(self) -> str:
        return f"sqs-polls/{self.count}"

    def run(self, _options: argparse.Namespace, _tls: bool = False) -> dict[str, Any]:
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        with fleet.Fleet() as nodes, gateway(nodes) as (process, port):
            connections = [http.client.HTTPConnection("127.0.0.1", port) for _ in range(self.count)]

            def send(number: int, action: str, **parameters: object) -> None:
                body = json.dumps({"QueueName": f"q{number}", "QueueUrl": f"q{number}", **parameters})
                connections[number].request("POST", "/", body, {"X-Amz-Target": f"AmazonSQS.{action}"})

            def finish(number: int) -> None:
                response = connections[number].getresponse()
                if (body := response.read()) and response.status != 200:
                    raise RuntimeError(f"a request has failed: {body!r}")

            for number in range(self.count):
                send(number, "CreateQueue")
                finish(number)
            for number in range(self.count):
                send(number, "ReceiveMessage", WaitTimeSeconds=20)
            # Measure one whole period, in which each poll ends and is sent again.
            began = time.monotonic_ns()
            with processes.Usage([process.pid]) as own, processes.Usage(n.pid for n in nodes.nodes.values()) as others:
                for number in range(self.count):
                    finish(number)
                    send(number, "ReceiveMessage", WaitTimeSeconds=20)
                ended = time.monotonic_ns()
            percent = 100e9 / (ended - began)
            return {"gateway_cpu_percent": own.between(began, ended) * percent,
                    "cpu_percent_per_node": others.between(began, ended) * percent / len(nodes.nodes),
                    "gateway_memory_mib": process.memory("VmHWM")}


SQS: list[SQSLoad | WaitingPolls] = [SQSLoad("send"), SQSLoad("cycle"), WaitingPolls(1_000)]
