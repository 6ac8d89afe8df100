"""Measures the CPU time that all programs of a fleet spend on one command or call."""

import os
import resource
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from hosts import BIN, ROOT, FlotillaHosts, Group, run

DATA = os.environ.get("FLOTILLA_DATA", str(ROOT / ".bench"))
VALUE = "v" * 256


@dataclass
class Row:
    """The costs of one command or call, in seconds of CPU time, at the usual size and at ten times that size."""

    # Whether the job grows with the size. Otherwise, the cost should be the same at both sizes.
    is_linear: bool
    # The name of the row that does a comparable job.
    baseline: str | None
    costs: list[float] = field(default_factory=list)


class Meter:
    """Adds the measurements of one group of programs to a table."""

    def __init__(self, table: dict[str, Row], group: Group, prefix: str = "") -> None:
        self.table, self.group, self.prefix = table, group, prefix

    def cpu_seconds(self) -> float:
        """The total for the running programs and all programs that have exited. Excludes this script."""
        running = [program.process.pid for program in self.group.programs if program.process.poll() is None]
        exited = resource.getrusage(resource.RUSAGE_CHILDREN)
        # Linux derives the ID of a process's CPU clock from the process ID.
        return exited.ru_utime + exited.ru_stime + sum(time.clock_gettime(~pid << 3 | 2) for pid in running)

    def wait_until_idle(self) -> None:
        """Waits for background work such as snapshots, so that it does not count for the next row."""
        for _ in range(100):
            before = self.cpu_seconds()
            time.sleep(0.1)
            if self.cpu_seconds() - before < 0.02:
                return
        print("warning: the programs did not become idle, so the next cost includes background work", file=sys.stderr)

    def measure(
        self, name: str, action: Callable[[int], object], *, times: int = 1, is_linear: bool = False,
        baseline: str | None = None,
    ) -> None:
        """Records the mean cost of `action`, which receives the number of each repetition."""
        self.wait_until_idle()
        before = self.cpu_seconds()
        for number in range(times):
            action(number)
        self.record(name, (self.cpu_seconds() - before) / times, is_linear, baseline)

    def record(self, name: str, cost: float, is_linear: bool, baseline: str | None) -> None:
        self.table.setdefault(self.prefix + name, Row(is_linear, baseline)).costs.append(cost)


class Shell(Meter):
    """Measures shell commands beside nodes with default settings."""

    def __init__(self, table: dict[str, Row], fleet: FlotillaHosts) -> None:
        super().__init__(table, fleet)
        self.fleet = fleet

    def run(self, script: str) -> str:
        return run("env", "-C", self.fleet.folder, f"PATH={BIN}:{os.environ['PATH']}",
                   f"FLOTILLA_ENDPOINTS={self.fleet.endpoints}", "bash", "-euo", "pipefail", "-c", script)

    def constant(self, name: str, script: str, times: int = 3, baseline: str | None = None) -> None:
        """Measures a command whose job does not depend on the size. `$n` is the number of the repetition."""
        self.measure(name, lambda n: self.run(f"n={n}; exec >/dev/null; {script}"), times=times, baseline=baseline)

    def linear(self, name: str, script: str, baseline: str | None = None) -> None:
        self.measure(name, lambda _: self.run(f"exec >/dev/null; {script}"), is_linear=True, baseline=baseline)

    def write_keys(self, name: str, count: int) -> None:
        """Writes a TSV file with incompressible values of 256 bytes."""
        with (self.fleet.folder / name).open("w") as file:
            file.writelines(f"/users/{number:08}\t{os.urandom(128).hex()}\n" for number in range(count))


def nodes(count: int = 3, keeps_gateways: bool = False) -> FlotillaHosts:
    os.makedirs(DATA, exist_ok=True)
    fleet = FlotillaHosts(count, parent=DATA)
    if not keeps_gateways:
        for _, gateway in fleet.hosts:
            gateway.kill()
    return fleet
