"""The rows in which three hosts of an application embed their nodes, and one of the hosts generates the load."""

import argparse
import contextlib
import importlib
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# These have no type annotations.
fleet, processes, timing = map(importlib.import_module, ("fleet", "processes", "timing"))

START_SECONDS = 120


class Host:
    """One process of Benchmarks/Sources/Embedded."""

    def __init__(self, address: str, addresses: list[str], codec: str) -> None:
        directory = Path(fleet.DATA, address.replace(":", "-"))
        self.log = Path(f"{directory}.log")
        command = [os.path.join(fleet.BIN, "EmbeddedHost"), address, ",".join(addresses), str(directory), codec]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def send(self, line: str) -> None:
        print(line, file=self.process.stdin, flush=True)

    def receive(self, seconds: float) -> str:
        """Returns the next line of the host's output. Kills the host if the line does not arrive in time."""
        timer = threading.Timer(seconds, self.process.kill)
        timer.start()
        try:
            line = self.process.stdout.readline() if self.process.stdout else ""
        finally:
            timer.cancel()
        if not line:
            raise RuntimeError(f"a host has failed or timed out: {self.log.read_text().splitlines()[-5:]}")
        return line.strip()


@contextlib.contextmanager
def three_hosts(codec: str) -> Iterator[list[Host]]:
    fleet.remove_data()
    os.makedirs(fleet.DATA)
    addresses = [f"127.0.0.1:{port}" for port in processes.free_ports(3)]
    hosts: list[Host] = []
    try:
        hosts.extend(Host(address, addresses, codec) for address in addresses)
        yield hosts
    finally:
        for host in hosts:
            host.process.kill()
            host.process.communicate()
        fleet.remove_data()


@dataclass
class EmbeddedLoad:
    """One row. The client's processor time is part of the hosts' processor time."""

    operation: str
    in_flight: int
    codec: str = "codable"
    role: str = "leader"

    @property
    def name(self) -> str:
        variant = "hand-" * (self.codec != "codable") + "follower-" * (self.role != "leader")
        return f"app-{variant}{self.operation}/{self.in_flight}"

    def run(self, options: argparse.Namespace, _tls: bool) -> dict[str, Any]:
        seconds = options.seconds or timing.SECONDS
        load = {"operation": self.operation, "inFlight": self.in_flight, "seconds": seconds}
        with three_hosts(self.codec) as hosts:
            chosen = [host for host in hosts if host.receive(START_SECONDS) == f"ready {self.role}"]
            if not chosen:
                raise RuntimeError(f"no host is a {self.role}")
            pids = [host.process.pid for host in hosts]
            with processes.Usage(pids) as usage, processes.Usage(pids, processes.written_bytes) as written:
                chosen[0].send(json.dumps(load | {"warmUp": timing.WARM_UP_SECONDS}))
                report: dict[str, Any] = json.loads(chosen[0].receive(START_SECONDS + seconds))
            memory = max(processes.memory_of(pid, "VmHWM") for pid in pids)
        if not report["operations"]:
            raise RuntimeError("no request has completed")
        window = report["began"], report["began"] + int(seconds * 1e9)
        return report | {
            "in_flight": self.in_flight,
            "errors": 0,  # A failed request ends the host.
            "cpu_s_per_million": usage.between(*window) / report["operations"] * 1e6,
            "client_cpu_s_per_million": 0,
            "written_bytes": round(written.between(*window) / report["operations"]),
            "memory_mib": memory,
        }


EMBEDDED = [
    *(EmbeddedLoad("process", in_flight) for in_flight in (1, 64, 1000)),
    *(EmbeddedLoad("query", in_flight) for in_flight in (1, 64)),
    EmbeddedLoad("process", 1000, codec="hand-written"),
    EmbeddedLoad("query", 64, codec="hand-written"),
    EmbeddedLoad("process", 1000, role="follower"),
    EmbeddedLoad("query", 64, role="follower"),
]
