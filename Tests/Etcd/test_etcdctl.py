"""etcdctl, as people type it, on three hosts."""

import json
import unittest

from hosts import EtcdHosts, FlotillaHosts, run, until


class EtcdctlTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.hosts = cls.enterClassContext(FlotillaHosts())
        cls.command = ["etcdctl", "--command-timeout=60s", "--dial-timeout=60s", "--endpoints", cls.hosts.urls[0]]

    def ctl(self, line, **options):
        return run(*self.command, *line.split(), **options)

    def start(self, name, line):
        return self.hosts.start(name, *self.command, *line.split())

    def test_keys_and_transactions(self):
        first = json.loads(self.ctl("put /k/a 1 -w json"))["header"]["revision"]
        self.assertEqual(self.ctl("put /k/a 2 --prev-kv"), "OK\n/k/a\n1\n")
        self.assertEqual(self.ctl("txn", text='value("/k/a") = "2"\n\nput /k/b 3\n\nget /k/a\n\n'), "SUCCESS\n\nOK\n")
        self.assertEqual(self.ctl("get /k/ --prefix --order DESCEND --limit 1"), "/k/b\n3\n")
        self.assertEqual(self.ctl(f"get /k/a --rev {first} --consistency s"), "/k/a\n1\n")
        self.assertEqual(self.hosts.flotilla("get", "/k/b", "--cluster", "etcd"), "3\n")
        self.ctl(f"compaction {first + 1}")
        self.assertIn("has been compacted", self.ctl(f"get /k/a --rev {first}", status=1))
        self.assertIn("has been compacted", self.ctl(f"watch /k/a --rev {first}", status=5))
        self.ctl("put /k/long", text="x" * 1_500_000)
        self.assertEqual(len(self.ctl("get /k/long --print-value-only")), 1_500_001)
        self.assertEqual(self.ctl("del /k/ --prefix"), "3\n")

    def test_a_watch_sees_a_lease_end(self):
        lease = self.ctl("lease grant 600").split()[1]
        first = json.loads(self.ctl(f"put leased 1 --lease {lease} -w json"))["header"]["revision"]
        watch = self.start("watch", f"watch leased --rev {first}")
        self.assertIn("TTL(600)", self.ctl(f"lease keep-alive --once {lease}"))
        self.assertIn("attached keys([leased])", self.ctl(f"lease timetolive --keys {lease}"))
        self.assertIn(lease, self.ctl("lease list"))
        self.ctl(f"lease revoke {lease}")
        until("both events", lambda: watch.output() == "PUT\nleased\n1\nDELETE\nleased\n\n")

    def test_locks_and_elections_pass_on(self):
        self.pass_on("lock", "lock lock")
        self.pass_on("elect", "elect elect me")

    def pass_on(self, name, line):
        first = self.start(f"{name}-1", line)
        until("the first has it", lambda: first.output().startswith(f"{name}/"))
        second = self.start(f"{name}-2", line)
        until("the second waits", lambda: len(self.ctl(f"get {name}/ --prefix --keys-only").split()) == 2)
        self.assertEqual(second.output(), "")
        first.process.terminate()
        until("the second has it", lambda: second.output().startswith(f"{name}/"))

    def test_members_and_status(self):
        until("three members", lambda: self.ctl("member list").count(", started, ") == 3)
        states = [each["Status"] for each in json.loads(self.ctl("endpoint status --cluster -w json"))]
        self.assertEqual([each["version"] for each in states], ["3.6.6"] * 3)
        self.assertIn(states[0]["leader"], [each["header"]["member_id"] for each in states])
        self.ctl("endpoint health --cluster")
        self.assertEqual(self.ctl("alarm list") + self.ctl("get nothing --user a:b"), "")
        self.assertIn("ClusterID", self.ctl("alarm list -w fields"))
        self.assertIn("Finished", self.ctl("defrag"))

    def test_missing_calls_name_their_replacement(self):
        self.assertIn("flotilla certs", self.ctl("user list", status=1))
        self.assertIn("flotilla member", self.ctl("member remove 1", status=1))

    def test_make_mirror_copies_from_etcd(self):
        with EtcdHosts(1) as etcd:
            etcd.client().put("m/1", "old")
            etcd.start("mirror", *self.command[:-1], etcd.urls[0], "make-mirror", self.hosts.urls[0])
            until("the old key", lambda: self.ctl("get m/1") == "m/1\nold\n")
            etcd.client().put("m/2", "new")
            until("the new key", lambda: self.ctl("get m/2") == "m/2\nnew\n")
