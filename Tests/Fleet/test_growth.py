"""A soak test of a fleet that nobody repairs. Each host runs `TenantHost`, which embeds its node, and a gateway.

Both call `create` at each start. The hosts create a new counter every eight seconds, and keep adding to the first one.
The operator only removes replaced hosts from the pinned store, and never runs `node forget`.
"""

import collections
import contextlib
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import time
import unittest
from http.client import HTTPException

from hosts import BIN, Group, free_address, run, until
from json_client import Client, Refused, b64

HALF_HOUR = 1_800
SECONDS = int(os.environ.get("FLOTILLA_SOAK_SECONDS", HALF_HOUR))
SEED = int(os.environ.get("FLOTILLA_SOAK_SEED", random.randrange(1 << 32)))
PATIENCE = 300
# A node and a leader must each be a minute old before anything is balanced. So a longer rest is final.
REST = 75
# The size of the tree `large`, for which the small nodes have too little capacity.
LARGE_MEGABYTES = 40


def records(prefix, megabytes):
    """Input for `flotilla import`, in key order."""
    return "".join(f"/{prefix}{number:05}\t{f'{number:05}' * 10_000}\n" for number in range(20 * megabytes))


def rank(node):
    """`Placement.rank` for the tree `large`. Among equally suitable nodes, the fleet chooses the lowest rank."""
    value = 0xCBF29CE484222325
    for byte in f"large@{node}".encode():
        value = (value ^ byte) * 0x100000001B3 % 2**64
    for _ in range(2):
        value = (value ^ value >> 32) * 0x9E3779B97F4A7C15 % 2**64
    return value ^ value >> 32


class Host:
    def __init__(self, group, zone):
        self.group, self.zone, self.address, self.port = group, zone, free_address(), free_address()
        self.name = self.address.replace(":", "-")
        self.data, self.programs = group.folder / self.name, []

    def start_node(self, among, listen, data):
        return self.group.start(data.name, BIN / "TenantHost", self.address, listen, data, *among,
                                env=os.environ | {"TENANT_ZONE": self.zone})

    def start(self, among):
        gateway = [BIN / "flotilla-etcd", "--listen", self.port, "--endpoints", ",".join(among)]
        self.programs = [self.start_node(among, self.address, self.data),
                         self.group.start(f"gateway-{self.name}", *gateway)]

    def kill(self):
        for program in self.programs:
            program.kill()
        self.programs = []


class SmallNode:
    """A plain node with little memory or disk space. For the tree `large`, it ranks before all hosts."""

    def __init__(self, group, zone, resource, hosts):
        best = min(rank(host.name) for host in hosts)
        names = (f"low-{resource}-{len(group.programs)}-{number}" for number in itertools.count())
        self.zone, self.address, self.name = zone, free_address(), next(name for name in names if rank(name) < best)
        data = group.folder / self.name
        data.mkdir()
        command = [BIN / "flotilla-node", "--name", self.name, "--listen", self.address, "--data-dir", data,
                   "--zone", zone, "--replace-after-seconds", 30, "--disk-hang-limit-seconds", 300,
                   "--wal-max-size-bytes", 1 << 20, "--command-max-bytes", 1 << 16,
                   *(f"--peer={host.name}={host.address}" for host in hosts)]
        if resource == "memory":
            command += ["--memory-max-bytes", 256 << 20]
        else:
            # The file system is private to the process, and disappears with it.
            mount = f'mount -t tmpfs -o size={LARGE_MEGABYTES}m tmpfs "$0" && exec "$@"'
            command = ["unshare", "-rm" if os.geteuid() else "-m", "sh", "-c", mount, data, *command]
        self.programs = [group.start(self.name, *command)]


class GrowthTests(unittest.TestCase):
    def test_a_fleet_grows_loses_disks_and_zones_and_comes_to_rest(self):
        self.group, self.random = self.enterContext(Group()), random.Random(SEED)
        if logs := os.environ.get("FLOTILLA_SOAK_LOGS"):
            self.addCleanup(lambda: [shutil.copy(log, logs) for log in self.group.folder.glob("*.log")])
        self.hosts, self.sums, self.offsets = [], collections.defaultdict(set), collections.Counter()
        self.small_nodes, self.has_key, self.began = [], False, time.monotonic()
        self.note(f"seed {SEED}")
        self.grow()
        self.create_large_tree()
        first_hosts = {host.name for host in self.hosts}
        troubles = [self.replace_disks, self.lose_zone, self.bring_old_host_back, self.lose_host,
                    self.lose_hosts_beside_small_nodes, *[self.replace_oldest_host] * len(self.hosts)]
        for trouble in troubles:
            self.survive(trouble)
        self.assertFalse(first_hosts & {node for each in self.clusters() for node in self.nodes_of(each)})
        self.assertLess(time.monotonic() - self.began, HALF_HOUR, "the first round must fit into a default run")
        self.note("every kind of fault has occurred, and none of the first hosts is left")
        for trouble in itertools.cycle(troubles):
            if time.monotonic() > self.began + SECONDS:
                break
            self.survive(trouble)
        self.come_to_rest()
        found = self.flotilla("list", "--cluster", "large")
        self.assertTrue(found == records("a", LARGE_MEGABYTES), "the large tree has lost or changed records")
        for tenant, sums in self.sums.items():
            self.assertGreaterEqual(int(self.flotilla("counter", "get", "--cluster", tenant)), max(sums), tenant)
        self.note(f"{len(self.sums)} counters have all {sum(map(len, self.sums.values()))} acknowledged additions")

    # What happens

    def grow(self):
        for zone in "aabbcc":
            self.hosts.append(Host(self.group, zone))
            self.note(f"host {len(self.hosts)} joins")
            self.start(self.hosts[-1])
            self.wait("a key is stored", lambda: Client(f"http://{self.hosts[-1].port}").put("key", "value"))
            self.has_key = True
            self.wait("the first counter counts", lambda: "tenant-0" in self.sums)
            if len(self.hosts) >= 3:
                # The last host calls `create` while the first is away.
                for host in (self.hosts[0], self.hosts[-1]):
                    host.kill()
                self.start(self.hosts[-1])
                self.wait_for_new_counter()
                self.start(self.hosts[0])

    def create_large_tree(self):
        self.wait_until_healed()
        self.flotilla("cluster", "start", "large", "--machine", "tree")
        best = {min((host.name for host in self.hosts if host.zone == zone), key=rank) for zone in "abc"}
        self.assertEqual(self.nodes_of(self.large_tree()), best, "`rank` differs from the fleet's ranking")
        self.fill("large", "a", LARGE_MEGABYTES)

    def survive(self, trouble):
        trouble()
        self.wait_until_healed()

    def replace_disks(self):
        for host in self.random.sample(self.hosts, len(self.hosts)):
            self.note(f"{host.name} gets an empty disk")
            host.kill()
            shutil.rmtree(host.data)
            self.start(host)

    def lose_zone(self):
        zone = self.random.choice("abc")
        self.note(f"zone {zone} is lost")
        lost = [host for host in self.hosts if host.zone == zone]
        for host in lost:
            host.kill()
        self.wait("its hosts are dead", lambda: any("is dead" in each.get("short", "") for each in self.clusters()))
        self.wait_for_new_counter()
        self.start(*lost)

    def bring_old_host_back(self):
        host, old = self.random.choice(self.hosts), self.group.folder / f"old-{len(self.group.programs)}"
        self.note(f"{host.name} is replaced, and its old disk returns")
        host.kill()
        host.data.rename(old)
        self.start(host)
        returned = host.start_node(self.addresses(), free_address(), old)
        self.wait("it is refused", lambda: "is refused, because a node with another data" in returned.output())
        self.wait_for_new_counter()
        returned.kill()

    def lose_host(self):
        host = self.random.choice(self.hosts)
        self.note(f"{host.name} is lost until its members have moved")
        host.kill()
        self.wait("all clusters have left it", lambda: self.is_healed(self.clusters()))
        self.start(host)

    def lose_hosts_beside_small_nodes(self):
        zone, holders = self.random.choice("abc"), self.nodes_of(self.large_tree())
        hosts = [host for host in self.hosts if host.zone == zone]
        spare, holder = sorted(hosts, key=lambda host: host.name in holders)
        memory, disk = self.small_nodes = [SmallNode(self.group, zone, each, self.hosts) for each in ("memory", "disk")]
        self.note(f"{memory.name} and {disk.name} join zone {zone}")
        self.wait("they have joined",
                  lambda: all("belongs to fleet" in node.programs[0].output() for node in self.small_nodes))
        self.flotilla("node", "ready", memory.name, "--wait")
        # States may use 134 MB on this node, and a new member 17 MB more. So the large tree fits only into the reserve.
        ballast = f"ballast-{memory.name}"
        self.flotilla("cluster", "start", ballast, "--machine", "tree", "--members", memory.name)
        self.fill(ballast, "a", 100)
        # Healing ignores a node during its first minute, whatever its capacity. No command shows the end of that time.
        stable = time.monotonic() + 60
        self.wait("the small nodes are stable", lambda: time.monotonic() > stable)

        self.note(f"{holder.name} is lost, and only {spare.name} has capacity for the large tree")
        holder.kill()
        self.wait_until_healed()
        self.assertIn(spare.name, self.nodes_of(self.large_tree()))

        self.fill(ballast, "b", 16)
        self.note(f"{spare.name} is lost too, and the large tree fits nowhere")
        spare.kill()
        reasons = [f"{memory.name} has too little memory", f"{disk.name} has too little disk space"]
        self.wait("the list says why", lambda: all(each in self.large_tree().get("short", "") for each in reasons))
        self.wait("the small clusters have moved to the small nodes",
                  lambda: self.is_healed([each for each in self.clusters() if each["name"] != "large"]))
        self.fill("large", "a", 1)
        self.fill(ballast, "c", 1)
        self.start(holder)
        self.wait_until_healed()
        self.start(spare)

        self.note("the small nodes are lost permanently")
        self.flotilla("cluster", "delete", ballast)
        while self.small_nodes:
            self.small_nodes.pop().programs[0].kill()

    def replace_oldest_host(self):
        old = self.hosts.pop(0)
        new = Host(self.group, old.zone)
        self.note(f"{old.name} is lost permanently, and {new.name} replaces it")
        old.kill()
        shutil.rmtree(old.data)
        self.hosts.append(new)
        self.start(new)
        self.flotilla("member", "remove", f"store@{old.name}")
        self.wait_until_healed()
        self.wait_for_new_counter()
        # This also covers the catalogue, which the list does not show.
        self.flotilla("node", "can-stop", self.hosts[0].name, "--wait")

    def come_to_rest(self):
        names, last, since = {each["name"] for each in self.clusters()}, None, 0

        def is_at_rest():
            nonlocal last, since
            if (state := [each for each in self.clusters() if each["name"] in names]) != last:
                last, since = state, time.monotonic()
            return time.monotonic() > since + REST and self.is_healed(last)

        self.wait("nothing moves any more", is_at_rest)
        zones = collections.Counter(self.zone(each["leader"]) for each in last)
        self.note(f"nothing moves any more; leaders by zone: {dict(zones)}")
        self.assertEqual(len(last), len(names))
        self.assertTrue(all(zones[zone] >= len(last) / 8 for zone in "abc"), zones)

    # Looking

    def note(self, text):
        print(f"{time.strftime('%T')} {text}", flush=True)

    def addresses(self):
        return [host.address for host in self.hosts]

    def flotilla(self, *arguments):
        return run(BIN / "flotilla", *arguments, "--endpoints", ",".join(self.addresses()), "--timeout", PATIENCE)

    def fill(self, tree, prefix, megabytes):
        file = self.group.folder / "records"
        file.write_text(records(prefix, megabytes))
        self.flotilla("import", file, "--cluster", tree)

    def start(self, *hosts):
        """Waits as a rollout does: until `waitForLeader` has returned."""
        before = {host: self.starts(host) for host in hosts}
        for host in hosts:
            host.start(self.addresses())
        self.wait("the hosts are ready", lambda: all(self.starts(host) > before[host] for host in hosts))

    def starts(self, host):
        log = self.group.folder / f"{host.name}.log"
        return log.read_bytes().count(b"serving tenants\n") if log.exists() else 0

    def clusters(self):
        """The managed clusters that have acknowledged something. The list counts as incomplete while a host is down."""
        known = {"etcd", "large", *self.sums}
        command = [BIN / "flotilla", "cluster", "list", "--output=json", "--endpoints", ",".join(self.addresses())]
        listed = json.loads(subprocess.run(command, capture_output=True).stdout or "[]")
        holders = {node for each in listed if each["name"] == "large" for node in self.nodes_of(each)}
        self.assertFalse(holders & {node.name for node in self.small_nodes}, "the large tree is on a small node")
        return [each for each in listed if each["name"] in known]

    def large_tree(self):
        return until("the tree is listed", lambda: [each for each in self.clusters() if each["name"] == "large"])[0]

    def nodes_of(self, cluster):
        return {member.split("@")[1] for member in cluster["members"]}

    def zone(self, member):
        nodes = self.hosts + self.small_nodes
        return next((node.zone for node in nodes if node.programs and member.endswith(node.name)), "-")

    def is_healed(self, clusters):
        return clusters and all(
            each.get("leader") and "short" not in each and sorted(map(self.zone, each["members"])) == [*"abc"]
            for each in clusters)

    def wait_until_healed(self):
        self.wait("all clusters are in three zones", lambda: self.is_healed(self.clusters()))

    def wait_for_new_counter(self):
        newest = f"tenant-{int(time.time()) // 8}"
        self.wait("a new counter is created", lambda: max(self.sums) > newest)

    def wait(self, what, holds):
        until(what, lambda: self.check() or holds(), PATIENCE, pause=1)

    def check(self):
        """No sum is acknowledged twice, and no gateway shows an empty store."""
        for log in self.group.folder.glob("*.log"):
            with log.open("rb") as file:
                file.seek(self.offsets[log])
                lines = file.read().rpartition(b"\n")[0]
            self.offsets[log] += len(lines)
            for tenant, total in re.findall(r"^added (\S+) (\d+)$", lines.decode(errors="replace"), re.MULTILINE):
                self.assertFalse(int(total) in self.sums[tenant], f"{tenant} has acknowledged the sum {total} twice")
                self.sums[tenant].add(int(total))
        for node in self.hosts + self.small_nodes:
            self.assertEqual([each.output()[-1_500:] for each in node.programs if each.process.poll() is not None], [])
        for host in self.hosts:
            if self.has_key:
                with contextlib.suppress(OSError, HTTPException, Refused):
                    found = Client(f"http://{host.port}", timeout=0.5).get("key").get("kvs", [])
                    self.assertEqual([each["value"] for each in found], [b64("value")])
