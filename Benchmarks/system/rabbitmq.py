"""Three RabbitMQ brokers with one quorum queue. The client is Benchmarks/rabbitmq/queue_client.erl."""

import argparse
import contextlib
import importlib
import json
import os
import secrets
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import queues
import ra

# These have no type annotations.
fleet, processes = map(importlib.import_module, ("fleet", "processes"))

START_SECONDS = 180


def version(environment: ra.Environment) -> str:
    return "RabbitMQ " + environment.find("lib/rabbitmq/plugins/rabbit-[0-9]*").name.removeprefix("rabbit-")


@contextlib.contextmanager
def brokers(environment: ra.Environment) -> Iterator[tuple[list[Any], int]]:
    """Starts a cluster that listens only on loopback, and yields its processes and the first broker's port."""
    fleet.remove_data()
    data = Path(fleet.DATA).resolve()
    data.mkdir(parents=True)
    (data / ".erlang.cookie").touch(mode=0o600)
    (data / ".erlang.cookie").write_text(secrets.token_hex(32))
    epmd, *ports = processes.free_ports(7)
    names = [f"n{number}@localhost" for number in (1, 2, 3)]
    shared = ["env", f"HOME={data}", f"PATH={environment.prefix / 'bin'}:{os.environ['PATH']}", f"ERL_EPMD_PORT={epmd}"]
    running = [processes.Process([*shared, "epmd", "-address", "127.0.0.1"], data / "epmd.log")]
    try:
        for name, port, peer_port in zip(names, ports[:3], ports[3:], strict=True):
            settings = [f"listeners.tcp.1 = 127.0.0.1:{port}", "distribution.listener.interface = 127.0.0.1"]
            settings += [f"distribution.listener.port_range.{end} = {peer_port}" for end in ("min", "max")]
            settings += [f"cluster_formation.classic_config.nodes.{n} = {peer}" for n, peer in enumerate(names, 1)]
            (data / f"{name}.conf").write_text("\n".join([*settings, ""]))
            variables = {"NODENAME": name, "DIST_PORT": peer_port, "CONFIG_FILE": data / f"{name}.conf", "LOGS": "-",
                         "MNESIA_BASE": data, "LOG_BASE": data, "ENABLED_PLUGINS_FILE": data / f"{name}.plugins",
                         "ALLOW_INPUT": "true", "SERVER_ADDITIONAL_ERL_ARGS": "-noinput -start_epmd false"}
            command = [*shared, *(f"RABBITMQ_{key}={value}" for key, value in variables.items())]
            server = environment.find("lib/rabbitmq/sbin/rabbitmq-server")
            running.append(processes.Process([*command, str(server)], data / f"{name}.log"))
        for broker in running[1:]:
            broker.when("Server startup complete", START_SECONDS)
        if not all(any(f"node '{name}' up" in line or f"node {name} up" in line for line in running[1].lines())
                   for name in names[1:]):
            raise RuntimeError("the brokers have not formed one cluster")
        yield running[1:], ports[0]
    finally:
        for process in running:
            process.kill()
        fleet.remove_data()


def measure(load: queues.QueueLoad, environment: ra.Environment, options: argparse.Namespace) -> dict[str, Any]:
    libraries = ["env", f"ERL_LIBS={environment.find('lib/rabbitmq/plugins')}", "ERL_CRASH_DUMP_SECONDS=0"]
    modules, source = ra.BUILD / "modules", Path(processes.ROOT, "Benchmarks/rabbitmq/queue_client.erl")
    subprocess.run([*libraries, str(environment.find("bin/erlc")), "-o", str(modules), str(source)], check=True)
    with brokers(environment) as (nodes, port):

        def client(operation: str, in_flight: int, amount: float) -> dict[str, Any]:
            plan = {"port": port, "operation": operation, "in_flight": in_flight, "amount": amount,
                    "bytes": queues.BODY_BYTES}
            command = [*libraries, str(environment.erl), *ra.MACHINE_FLAGS, "-noinput", "-pa", str(modules)]
            command += ["-s", "queue_client", "main", "-extra", json.dumps(plan)]
            return queues.run_client(command, nodes, clock_offset=time.monotonic_ns() - time.time_ns())

        return load.measure(options, client)
