"""A soak test of a fleet that nobody repairs. Each host runs `TenantHost`, which embeds its node, and a gateway.

Both call `create` at each start. The hosts create a new counter every eight seconds, and keep adding to the first one.
"""

import collections
import contextlib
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

SECONDS = int(os.environ.get("FLOTILLA_SOAK_SECONDS", 1_800))
SEED = int(os.environ.get("FLOTILLA_SOAK_SEED", random.randrange(1 << 32)))
PATIENCE = 300
# A node and a leader must each be a minute old before anything is balanced. So a longer rest is final.
REST = 75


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


class GrowthTests(unittest.TestCase):
    def test_a_fleet_grows_loses_disks_and_zones_and_comes_to_rest(self):
        self.group, self.random = self.enterContext(Group()), random.Random(SEED)
        if logs := os.environ.get("FLOTILLA_SOAK_LOGS"):
            self.addCleanup(lambda: [shutil.copy(log, logs) for log in self.group.folder.glob("*.log")])
        self.hosts, self.sums, self.offsets = [], collections.defaultdict(set), collections.Counter()
        self.has_key, self.began = False, time.monotonic()
        self.note(f"seed {SEED}")
        self.grow()
        while True:
            for trouble in (self.replace_disks, self.lose_zone, self.bring_old_host_back, self.lose_host):
                self.wait("all clusters are in three zones", lambda: self.is_healed(self.clusters()))
                trouble()
            if time.monotonic() > self.began + SECONDS:
                break
        self.come_to_rest()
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
        known = {"etcd", *self.sums}
        command = [BIN / "flotilla", "cluster", "list", "--output=json", "--endpoints", ",".join(self.addresses())]
        listed = json.loads(subprocess.run(command, capture_output=True).stdout or "[]")
        return [each for each in listed if each["name"] in known]

    def zone(self, member):
        return next((host.zone for host in self.hosts if host.programs and member.endswith(host.name)), "-")

    def is_healed(self, clusters):
        return clusters and all(
            each.get("leader") and "short" not in each and sorted(map(self.zone, each["members"])) == [*"abc"]
            for each in clusters)

    def wait_for_new_counter(self):
        newest = f"tenant-{int(time.time()) // 8}"
        self.wait("a new counter is created", lambda: max(self.sums) > newest)

    def wait(self, what, holds):
        until(what, lambda: self.check() or holds(), PATIENCE, pause=0.5)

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
        for host in self.hosts:
            self.assertEqual([each.log.name for each in host.programs if each.process.poll() is not None], [])
            if self.has_key:
                with contextlib.suppress(OSError, HTTPException, Refused):
                    found = Client(f"http://{host.port}", timeout=0.5).get("key").get("kvs", [])
                    self.assertEqual([each["value"] for each in found], [b64("value")])
