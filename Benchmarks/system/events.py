"""The rows that are about what happens: a leader dies, a node starts again, a member is added, clients return, many
clusters start and do nothing."""
import argparse, json, resource, signal, statistics, subprocess, tempfile, time

from fleet import Fleet
from processes import Usage, cpu_seconds, end_with_parent
from timing import SECONDS


class Failover:
    """SIGKILL of the leader's node until the next write is acknowledged, again and again under one writer."""

    name = "failover"

    def run(self, options, tls=False):
        times = 3 if options.quick else 20
        with Fleet(tls=tls) as fleet, tempfile.NamedTemporaryFile(prefix="flotilla-samples-") as samples:
            fleet.start_cluster("bench", "kv")
            seconds = 2.5 * times + 5
            writer = subprocess.Popen(
                fleet.command("bench", "--cluster", "bench", "--in-flight", 1, "--warm-up", 0, "--seconds", seconds,
                              "--samples", samples.name, "--output", "json"), stdout=subprocess.DEVNULL)
            kills, until = [], time.monotonic() + seconds - 3
            time.sleep(1)
            while len(kills) < times and time.monotonic() < until:
                leader = fleet.leader("bench")
                killed = time.monotonic_ns()
                fleet.nodes[leader].kill()
                kills.append((killed, time.monotonic_ns()))
                time.sleep(0.5)
                fleet.start(leader).when("ready ")
                self.await_caught_up(fleet, leader)
            writer.wait()
            return self.report([tuple(map(int, line.split())) for line in samples], kills)

    @staticmethod
    def await_caught_up(fleet, name):
        """Until the member has all that was acknowledged a moment ago: without it the next kill takes the majority."""
        def matched():
            members = json.loads(fleet.run("member", "list", "--cluster", "bench", "--output", "json"))["members"]
            return {member["node"]: member["matched"] for member in members}

        aim = max(matched().values())
        while matched()[name] < aim:
            time.sleep(0.05)

    @staticmethod
    def report(samples, kills):
        """From each kill until the first put that is acknowledged after it. What the dead had answered may still be on its way
        for a moment; nobody campaigns before 5 ms have passed."""
        ends = sorted(begin + took * 1000 for begin, took in samples)
        waits = sorted((next(end for end in ends if end > died + 4_000_000) - killed) / 1e6 for killed, died in kills)
        return {"kills": len(kills), "min_ms": waits[0], "median_ms": statistics.median(waits), "max_ms": waits[-1],
                "all_ms": waits}


class Idle:
    """Many clusters of three that have nothing to do; then a node dies."""

    def __init__(self, count):
        self.count, self.name = count, "idle/%d" % count

    def run(self, options, tls=False):
        with Fleet(tls=tls) as fleet:
            nodes = fleet.nodes.values()
            before = sum(node.memory() for node in nodes)
            began = time.monotonic()
            fleet.start_cluster("idle", "counter", self.count)
            report = {"start_s": time.monotonic() - began}
            # What the start has left behind is done with by then.
            time.sleep(2)
            report["kib_per_member"] = (sum(node.memory() for node in nodes) - before) * 1024 / (3 * self.count)
            begin = time.monotonic_ns()
            with Usage(node.pid for node in nodes) as usage:
                time.sleep(2 if options.quick else 10)
            end = time.monotonic_ns()
            report["idle_cpu_percent"] = 100 * usage.between(begin, end) / ((end - begin) / 1e9) / 3
            report["elected_after_death_s"] = self.kill_one(fleet)
            return report

    def kill_one(self, fleet):
        """Seconds until the clusters that a dead node led are led by others."""
        fleet.nodes["n1"].kill()
        began = time.monotonic()
        del fleet.addresses["n1"]
        while time.monotonic() - began < 120:
            # Exit status 5: a node did not answer.
            clusters = json.loads(fleet.run("cluster", "list", "--output", "json", expected=(0, 5)))
            leaders = [cluster.get("leader") or "@n1" for cluster in clusters]
            if len(leaders) == self.count and not any(leader.endswith("@n1") for leader in leaders):
                return time.monotonic() - began
        raise RuntimeError("not all clusters have a leader two minutes after the death of a node")


class Restart:
    """A node with a million entries is killed and started again."""

    name = "restart"

    def run(self, options, tls=False):
        entries = 100_000 if options.quick else 1_000_000
        with Fleet(tls=tls) as fleet:
            fleet.start_cluster("bench", "kv")
            fleet.import_keys("bench", entries)
            starts = []
            for _ in range(3):
                fleet.nodes["n1"].kill(signal.SIGKILL)
                starts.append(fleet.start("n1").when("ready "))
            return {"entries": entries, "ready_s": statistics.median(starts), "all_s": starts,
                    "memory_mib": fleet.nodes["n1"].memory()}


class NewMember:
    """A cluster with a million keys gets a third member, which needs a snapshot."""

    name = "new-member"

    def run(self, options, tls=False):
        keys = 100_000 if options.quick else 1_000_000
        with Fleet(tls=tls) as fleet:
            fleet.run("cluster", "start", "bench", "--machine", "kv", "--members", "n1,n2")
            fleet.import_keys("bench", keys)
            for name in ("n1", "n2"):
                fleet.run("snapshot", "bench", "--node", name)
            began = time.monotonic()
            fleet.run("member", "add", "bench@n3")
            Failover.await_caught_up(fleet, "n3")
            return {"keys": keys, "caught_up_ms": (time.monotonic() - began) * 1000}


class LargeStore:
    """The processor time that one member takes for a get and for a key of `list`. Its keys were written in scattered
    order, so each value is somewhere else in its segments. These are in the page cache, and their indexes were verified.
    It also tells how long the command `snapshot` takes."""

    listed = 200_000

    def __init__(self, millions: int) -> None:
        self.keys, self.name = millions * 1_000_000, "store/%dm" % millions

    def run(self, options: argparse.Namespace, tls: bool = False) -> dict[str, float]:
        with Fleet(tls=tls, count=1) as fleet:
            fleet.start_cluster("bench", "kv")
            # The factor has no divisor in common with the number of keys, so each key comes once.
            fleet.import_named("bench", (b"bench/%d" % (number * 7_368_787 % self.keys) for number in range(self.keys)))
            began = time.monotonic()
            fleet.run("snapshot", "bench", "--node", "n1")
            snapshot_ms = (time.monotonic() - began) * 1000
            fleet.read_segments()
            # The first million numbers are spread over the whole tree, which sorts keys as text.
            gets = fleet.bench("--cluster", "bench", "--mix", "get", "--keys", 1_000_000, "--keys-exist", "--warm-up", 3,
                               "--seconds", options.seconds or SECONDS)
            fleet.read_segments()
            before = cpu_seconds(fleet.nodes["n1"].pid)
            fleet.run("list", "--cluster", "bench", "--limit", self.listed)
            return {"segments": fleet.segment_count(), "snapshot_ms": snapshot_ms, "get_us": gets["cpu_s_per_million"],
                    "list_us": (cpu_seconds(fleet.nodes["n1"].pid) - before) * 1e6 / self.listed}


class ReturningClients:
    """A node is killed and started again, so all its clients connect at once. Each client puts twice a second."""

    count, name = 1000, "clients/1000"
    # How long the clients are measured, and when and for how long the node is away.
    seconds, kill_after, away = 12, 2, 1

    def run(self, options, tls=False):
        # The node and the clients have a socket each, and inherit this limit.
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        with Fleet(tls=tls) as fleet, tempfile.NamedTemporaryFile(prefix="flotilla-samples-") as samples:
            fleet.run("cluster", "start", "bench", "--machine", "kv", "--members", "n1")
            fleet.addresses = {"n1": fleet.addresses["n1"]}
            node = fleet.nodes["n1"]
            memory = node.memory()
            clients = subprocess.Popen(
                fleet.command("bench", "--cluster", "bench", "--connections", self.count, "--in-flight", self.count,
                              "--rate", 2 * self.count, "--warm-up", 0, "--seconds", self.seconds, "--samples", samples.name,
                              "--output", "json"), stdout=subprocess.PIPE, preexec_fn=end_with_parent)
            self.await_puts(fleet, clients)
            report = {"kib_per_client": (node.memory() - memory) * 1024 / self.count}
            time.sleep(self.kill_after)
            node.kill()
            time.sleep(self.away)
            fleet.start("n1").when("ready ")
            ready = time.monotonic_ns()
            with Usage([fleet.nodes["n1"].pid]) as usage:
                output = clients.communicate()[0]
            if clients.returncode != 0:
                raise RuntimeError("the clients have failed")
            puts = (map(int, line.split()) for line in samples)
            # Each client has exactly one put that came due in the last half second of the node's absence. The samples
            # contain only the puts that completed during the measurement.
            returns = [due + took * 1000 for due, took in puts if ready - 500_000_000 <= due < ready]
            if len(returns) < self.count:
                raise RuntimeError("only %d of %d clients returned during the measurement" % (len(returns), self.count))
            back = max(returns)
            return report | {"all_back_ms": (back - ready) / 1e6, "node_cpu_ms": usage.between(ready, back) * 1000,
                             "errors": json.loads(output)["errors"]}

    @staticmethod
    def await_puts(fleet, clients):
        """Waits until the first key is there: the clients begin when all of them are connected."""
        while "bench/" not in fleet.run("list", "--limit", 1, "--cluster", "bench", "--output", "json"):
            if clients.poll() is not None:
                raise RuntimeError("the clients have not begun")
            time.sleep(0.1)


EVENTS = [Failover(), Restart(), NewMember(), LargeStore(1), LargeStore(10), ReturningClients(), Idle(1000), Idle(10_000)]
