"""The calls of the SDK's built-in state machines. The client is Benchmarks/Sources/CallLoad."""

import json
import subprocess
import time

from hosts import BIN
from measuring import Meter, Row, nodes


def calls(table: dict[str, Row], scale: int) -> None:
    """9,000 keys or messages, and 900 locks."""
    with nodes() as fleet, subprocess.Popen(
        [BIN / "CallLoad", fleet.endpoints, str(9_000 * scale)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
        text=True,
    ) as client:
        meter = Meter(table, fleet)
        assert client.stdin and client.stdout

        def cpu_seconds() -> float:
            return meter.cpu_seconds() + time.clock_gettime(~client.pid << 3 | 2)

        while line := client.stdout.readline():
            row = json.loads(line)
            meter.wait_until_idle()
            before = cpu_seconds()
            print(file=client.stdin, flush=True)
            assert client.stdout.readline() == "done\n", f"{row['name']} has failed"
            meter.record(row["name"], (cpu_seconds() - before) / row["times"], row["isLinear"], row.get("baseline"))
            print(file=client.stdin, flush=True)
        assert client.wait() == 0, "the client has failed"
