"""The rows that are loads: as many operations as can be, with so many of them open at a time."""
import argparse, contextlib, os, signal, threading, time
from dataclasses import dataclass

from fleet import Fleet
from timing import LONG_SECONDS, SECONDS, WARM_UP_SECONDS

# The settings of the row `put-raised/1000`, which shows how much throughput the default settings cost.
PREPARED_FILES = 24
RAISED_SETTINGS = ["--memory-table-max-bytes", "5000000000", "--wal-max-total-bytes", "30000000000",
                   "--wal-prepared-files", str(PREPARED_FILES)]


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
    # Whether the nodes have `RAISED_SETTINGS`, and have prepared their log files before the load begins.
    is_raised: bool = False
    default_seconds: float = SECONDS
    # Whether the load saturates the disk. One follower then falls behind, and does part of its work after the load.
    awaits_followers: bool = False

    @property
    def in_flight(self):
        return int(self.name.rsplit("/", 1)[1])

    def seconds(self, options: argparse.Namespace) -> float:
        return options.seconds or self.default_seconds

    def run(self, options, tls=False):
        machine = "counter" if self.mix == "command" else "kv"
        with Fleet(RAISED_SETTINGS if self.is_raised else [], tls=tls) as fleet:
            fleet.start_cluster("bench", machine, self.clusters or None)
            if self.is_raised:
                fleet.await_files(PREPARED_FILES)
            with (self.beside or no_disturbance)(fleet) as notes:
                report = fleet.bench(*self.arguments(self.seconds(options)))
            if self.awaits_followers:
                report |= fleet.await_followers("bench", report["operations"])
            return report | notes | {"segments": fleet.segment_count()}

    def arguments(self, seconds):
        arguments = ["--cluster", "bench", "--mix", self.mix, "--in-flight", self.in_flight, "--seconds", seconds]
        arguments += ["--connections", min(self.in_flight, 4), "--value-size", self.value_size, "--warm-up", WARM_UP_SECONDS]
        if self.consistency != "consistent":
            arguments += ["--consistency", self.consistency]
        return arguments + (["--clusters", self.clusters] if self.clusters else [])


def spread_over(clusters: int, in_flight: int) -> Load:
    """Puts over many clusters."""
    return Load("clusters-%d/%d" % (clusters, in_flight), clusters=clusters, default_seconds=LONG_SECONDS)


def puts_to_one_cluster(in_flight: int) -> Load:
    """With 1,000 or more puts in flight, the row runs as long as the rows with many clusters that it is compared with."""
    return Load("put/%d" % in_flight, default_seconds=LONG_SECONDS if in_flight >= 1000 else SECONDS)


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
    *(puts_to_one_cluster(number) for number in IN_FLIGHT),
    Load("put-raised/1000", is_raised=True, default_seconds=LONG_SECONDS),
    *(Load("command/%d" % number, mix="command") for number in IN_FLIGHT),
    Load("put-1k/64", value_size=1 << 10),
    Load("put-1k/1000", value_size=1 << 10),
    Load("put-16k/64", value_size=16 << 10),
    Load("put-1m/16", value_size=1 << 20, default_seconds=LONG_SECONDS, awaits_followers=True),
    *(Load("get/%d" % number, mix="get") for number in IN_FLIGHT),
    *(Load("get-leader/%d" % number, mix="get", consistency="leader") for number in [64, 1000]),
    *(Load("get-local/%d" % number, mix="get", consistency="local") for number in [64, 1000]),
    *(Load("mixed/%d" % number, mix="mixed") for number in [64, 1000]),
    spread_over(100, 1000),
    spread_over(1000, 1000),
    spread_over(1000, 5000),
    spread_over(10_000, 10_000),
    *(Load("slow-follower/%d" % number, beside=one_follower_stopped) for number in [64, 1000]),
    *(Load("snapshots/%d" % number, beside=snapshots) for number in [64, 1000]),
]
