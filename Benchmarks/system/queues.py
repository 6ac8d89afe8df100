"""The rows that work a queue through the SDK. The client is Benchmarks/Sources/QueueLoad."""

import argparse
import importlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# These have no type annotations.
fleet, processes, timing = map(importlib.import_module, ("fleet", "processes", "timing"))

BODY_BYTES = 256
# A backlog of this size is below the distance between two snapshots, so its log entries are still in memory.
BACKLOG = 100_000


def run_client(command: Sequence[str], nodes: Sequence[Any], clock_offset: int = 0) -> dict[str, Any]:
    """Runs a client that prints a report, and adds what the nodes and the client have used.

    `clock_offset` converts the client's times to the monotonic clock.
    """
    pids = [node.pid for node in nodes]
    with processes.Usage(pids) as usage, processes.Usage(pids, processes.written_bytes) as written:
        client = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=processes.end_with_parent)
        try:
            with processes.Usage([client.pid]) as own:
                output, errors = client.communicate(timeout=900)
        finally:
            client.kill()
            client.wait()
    if client.returncode != 0:
        raise RuntimeError(f"the queue's client has failed: {errors.strip() or output.strip()}")
    report: dict[str, Any] = json.loads(output.splitlines()[-1])
    began = report["began"] + clock_offset
    window, millions = (began, began + int(report["seconds"] * 1e9)), max(report["operations"], 1) / 1e6
    return {name: value for name, value in report.items() if value != {} and name != "began"} | {
        "cpu_s_per_million": usage.between(*window) / millions,
        "client_cpu_s_per_million": own.between(*window) / millions,
        "written_bytes": round(written.between(*window) / millions / 1e6),
        "memory_mib": max(node.memory("VmHWM") for node in nodes),
    }


@dataclass
class QueueLoad:
    """One row. A `cycle` enqueues, delivers and settles a job, and a `drain` empties a backlog."""

    operation: str
    in_flight: int
    is_from_disk: bool = False

    @property
    def name(self) -> str:
        return f"queue-{self.operation}{'-disk' * self.is_from_disk}/{self.in_flight}"

    def measure(
        self, options: argparse.Namespace, client: Callable[[str, int, float], dict[str, Any]],
        flush: Callable[[], object] = dict,
    ) -> dict[str, Any]:
        """Runs the load with `client`, which takes an operation, the number in flight, and seconds or messages."""
        if self.operation != "drain":
            return client(self.operation, self.in_flight, options.seconds or timing.SECONDS)
        client("fill", 1_000, BACKLOG)
        if self.is_from_disk:
            flush()
        return client("drain", self.in_flight, BACKLOG)

    def run(self, options: argparse.Namespace, _tls: bool = False) -> dict[str, Any]:
        with fleet.Fleet() as nodes:
            nodes.start_cluster("jobs", "queue")
            nodes.run("queue", "limits", "--cluster", "jobs", "--messages-max", 1 << 30, "--bytes-max", 1 << 40)

            def client(operation: str, in_flight: int, amount: float) -> dict[str, Any]:
                words = [Path(fleet.BIN, "QueueLoad"), nodes.endpoints, operation, in_flight, amount, BODY_BYTES]
                return run_client(list(map(str, words)), list(nodes.nodes.values()))

            def flush() -> None:
                """Moves the log entries to segments, and removes the segments from the page cache."""
                for name in nodes.nodes:
                    nodes.run("snapshot", "jobs", "--node", name)
                deadline = time.monotonic() + 60
                while any(server["values"]["memory_table_bytes"] > BACKLOG * BODY_BYTES // 4
                          for name in nodes.nodes for server in
                          json.loads(nodes.run("overview", "--node", name, "--output", "json"))["servers"]):
                    if time.monotonic() > deadline:
                        raise RuntimeError("the backlog stays in memory")
                    time.sleep(0.1)
                for path in Path(fleet.DATA).rglob("*.seg"):
                    with path.open("rb") as segment:
                        os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

            return self.measure(options, client, flush)


QUEUES = [
    *(QueueLoad(operation, in_flight) for operation in ("enqueue", "cycle") for in_flight in (1, 64, 1000)),
    *(QueueLoad("drain", in_flight, is_from_disk) for is_from_disk in (False, True) for in_flight in (64, 1000)),
]
