"""The rows that are loads: as many operations as can be, with so many of them open at a time."""
import argparse, contextlib, os, signal, threading, time
from dataclasses import dataclass

from fleet import Fleet


@dataclass
class Load:
    """One row. Its name ends in the number of operations in flight."""

    name: str
    mix: str = "put"
    value_size: int = 256
    consistency: str = "consistent"
    clusters: int = 0
    # Something that goes on while it is measured.
    beside: object = None
    # Files of the log that are ready before it begins. A longer run also writes those that replace the used ones.
    prepared: int = 0
    # The shortest measurement that shows what the row is about.
    least_seconds: float = 0

    @property
    def in_flight(self):
        return int(self.name.rsplit("/", 1)[1])

    def seconds(self, options: argparse.Namespace) -> float:
        return max(options.seconds, self.least_seconds)

    def run(self, options, tls=False):
        machine = "counter" if self.mix == "command" else "kv"
        with Fleet(self.prepared or prepared(self.in_flight), tls=tls) as fleet:
            fleet.start_cluster("bench", machine, self.clusters or None)
            fleet.await_files()
            with (self.beside or no_disturbance)(fleet) as notes:
                report = fleet.bench(*self.arguments(self.seconds(options)))
            return report | notes | {"segments": fleet.segment_count()}

    def arguments(self, seconds):
        arguments = ["--cluster", "bench", "--mix", self.mix, "--in-flight", self.in_flight, "--seconds", seconds]
        arguments += ["--connections", min(self.in_flight, 4), "--value-size", self.value_size]
        if self.consistency != "consistent":
            arguments += ["--consistency", self.consistency]
        return arguments + (["--clusters", self.clusters] if self.clusters else [])


def spread_over(clusters: int, in_flight: int) -> Load:
    """Puts over many clusters. It takes a minute, because small servers write no segment until several log files are full."""
    return Load("clusters-%d/%d" % (clusters, in_flight), clusters=clusters, prepared=4, least_seconds=60)


def prepared(in_flight):
    """More is written with more in flight; files that are never used cost time only."""
    return 4 if in_flight <= 64 else 8 if in_flight <= 256 else 24


@contextlib.contextmanager
def no_disturbance(fleet):
    yield {}


@contextlib.contextmanager
def one_follower_stopped(fleet):
    """One follower does not run, and its connections stay open: what is sent to it gathers."""
    leader = fleet.leader("bench")
    follower = next(node for name, node in fleet.nodes.items() if name != leader)
    os.kill(follower.pid, signal.SIGSTOP)
    try:
        yield {}
    finally:
        os.kill(follower.pid, signal.SIGCONT)


@contextlib.contextmanager
def snapshots(fleet):
    """Every member takes a snapshot every three seconds, of up to a million keys."""
    fleet.bench("--cluster", "bench", "--in-flight", 5000, "--connections", 4, "--keys", 1_000_000, "--seconds", 3)
    notes, is_over = {"snapshots": 0}, threading.Event()

    def take_snapshots(name):
        while not is_over.is_set():
            began = time.monotonic()
            fleet.run("snapshot", "bench", "--node", name)
            notes["snapshots"] += 1
            is_over.wait(began + 3 - time.monotonic())

    threads = [threading.Thread(target=take_snapshots, args=(name,)) for name in fleet.addresses]
    for thread in threads:
        thread.start()
    try:
        yield notes
    finally:
        is_over.set()
        for thread in threads:
            thread.join()


IN_FLIGHT = [1, 16, 64, 256, 1000, 5000]
LOADS = [
    *(Load("put/%d" % number) for number in IN_FLIGHT),
    *(Load("command/%d" % number, mix="command") for number in IN_FLIGHT),
    Load("put-1k/64", value_size=1 << 10),
    Load("put-1k/1000", value_size=1 << 10, prepared=32),
    Load("put-16k/64", value_size=16 << 10, prepared=32),
    Load("put-1m/16", value_size=1 << 20, prepared=48),
    *(Load("get/%d" % number, mix="get") for number in IN_FLIGHT),
    *(Load("get-leader/%d" % number, mix="get", consistency="leader") for number in [64, 1000]),
    *(Load("get-local/%d" % number, mix="get", consistency="local") for number in [64, 1000]),
    *(Load("mixed/%d" % number, mix="mixed") for number in [64, 1000]),
    spread_over(100, 1000),
    spread_over(1000, 1000),
    spread_over(1000, 5000),
    spread_over(10_000, 10_000),
    # The node counts as down after three seconds: both what is before and what is after belong to it.
    *(Load("slow-follower/%d" % number, beside=one_follower_stopped, least_seconds=6) for number in [64, 1000]),
    *(Load("snapshots/%d" % number, beside=snapshots, prepared=32, least_seconds=12) for number in [64, 1000]),
]
