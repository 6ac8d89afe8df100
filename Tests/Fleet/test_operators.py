"""The commands by which operators size and move clusters, and what they are shown."""

import unittest

from hosts import BIN, free_address, run, until
from json_client import Client
from nodes import Nodes
from test_lost_fleet import Archive


class OperatorTests(unittest.TestCase):
    def test_a_short_cluster_is_shown_everywhere_with_its_reason(self):
        with Nodes() as fleet:
            address = free_address()
            fleet.start("exporter", BIN / "flotilla-exporter", "--listen", address, "--endpoints", fleet.endpoints)
            page, reason = Client(f"http://{address}"), "short: 3 of 5 voters; no other node can take a member"
            fleet.create("kv", "--members n1")
            self.assertIn("these clusters have one voter", fleet.flotilla("node status 2>&1"))
            fleet.flotilla("cluster resize kv --size 5")
            until("the list has it", lambda: reason in fleet.flotilla("cluster list"))
            self.assertIn(f"kv: {reason}", fleet.flotilla("node status 2>&1"))
            until("the page has it", lambda: reason in page.request("GET", "/fleet.json")[1])
            self.assertEqual(page.metric("flotilla_clusters_short"), 1)
            fleet.flotilla("cluster resize --short --size 3")
            self.assertNotIn("short", fleet.flotilla("cluster list"))

    def test_a_full_node_and_the_cluster_that_it_blocks_are_shown_with_the_resource(self):
        with Nodes("aaab", ["--memory-max-bytes", 256 << 20]) as fleet:
            def status():
                return fleet.flotilla("node status 2>&1")

            reason = "members share a zone, and node n4 has too little memory for the member (memory-max-bytes)"
            warning = "these nodes have too little memory or disk space for their clusters to grow: n4\n"
            fleet.create("kv", "--members n1,n2,n3")
            fleet.create("ballast", "--machine tree --members n4")
            self.assertNotIn("too little", status())
            # Data may use half of the limit, or 134 MB. A node reports a shortage when less than 4 MB of that is left.
            run(BIN / "flotilla", "import", "-", "--cluster", "ballast", "--endpoints", fleet.endpoints,
                "--timeout", 60, text="".join(f"/{key}\t{'v' * 50_000}\n" for key in range(2_620)))
            with self.subTest("the node"):
                until("the status has the warning", lambda: warning in status())
            # A managed cluster tries to move a member to the other zone.
            fleet.flotilla("cluster resize kv")
            until("the list has the reason", lambda: f"\tblocked: {reason}" in fleet.flotilla("cluster list"))
            until("the status has the reason", lambda: f"kv: blocked: {reason}" in status())
            self.assertEqual({each["name"]: each.get("blocked") for each in fleet.json("cluster list")},
                             {"ballast": None, "kv": reason})

    def test_a_move_keeps_the_intent_and_a_removal_pins(self):
        with Nodes("aaaa") as fleet:
            fleet.create("kv", "--members n1,n2,n3")
            fleet.flotilla("cluster resize --all")
            self.assertIn("not being moved", fleet.flotilla("member move kv@n1 --cancel", status=1))
            self.assertIn("already", fleet.flotilla("member move kv@n1 n2", status=1))
            fleet.flotilla("member move kv@n1 n4")
            self.assertEqual(fleet.voters("kv"), ["n2", "n3", "n4"])
            self.assertTrue(fleet.json("cluster list")[0]["managed"])
            fleet.flotilla("member remove kv@n2")
            self.assertFalse(fleet.json("cluster list")[0]["managed"])

    def test_a_resize_of_all_clusters_leaves_the_store_pinned(self):
        with Nodes() as fleet:
            for name in ("kv", "store"):
                fleet.create(name, "--members n1,n2,n3")
            self.assertIn("store was skipped", fleet.flotilla("cluster resize --all 2>&1"))
            self.assertEqual([each["managed"] for each in fleet.json("cluster list")], [True, False])

    def test_a_resize_of_short_clusters_waits_for_leaders_and_leaves_complete_clusters_pinned(self):
        with Nodes() as fleet:
            def listed(field):
                return {each["name"] for each in fleet.json("cluster list") if each.get(field)}

            for name in ("shrunk", "whole"):
                fleet.create(name, "--members n1,n2,n3")
                for node in ("n2", "n3"):
                    fleet.flotilla(f"server stop {name}@{node}")
            until("no cluster has a leader", lambda: not listed("leader"))
            fleet.flotilla("server shrink shrunk@n1 --yes --force")
            resize = fleet.start("resize", BIN / "flotilla", "cluster", "resize", "--short", "--timeout", 60,
                                 "--endpoints", fleet.endpoints)
            # This shows that the command has listed the clusters while `whole` had no leader.
            until("the short cluster is resized", lambda: "shrunk" in listed("managed"))
            self.assertIsNone(resize.process.poll(), resize.output())
            for node in ("n2", "n3"):
                fleet.flotilla(f"server start whole@{node}")
            self.assertEqual(resize.process.wait(60), 0, resize.output())
            self.assertNotIn("whole is managed", resize.output())
            self.assertEqual(listed("managed"), {"shrunk"})

    def test_no_node_may_stop_beside_a_drained_one(self):
        with Nodes() as fleet:
            fleet.create("kv")
            fleet.flotilla("node can-stop n2 --wait")
            fleet.flotilla("node drain n1")
            self.assertIn("kv@n1 is drained", fleet.flotilla("node can-stop n2", status=1))

    def test_a_rebalance_keeps_voters_in_their_zones_beside_non_voters(self):
        with Nodes("abcbb") as fleet:
            names = [f"c{number}" for number in range(6)]
            for name in names:
                fleet.create(name, "--members n1,n2,n3")
                fleet.flotilla(f"member add {name}@n4 --non-voter")
            self.assertIn("moved", fleet.flotilla("rebalance"))
            for name in names:
                self.assertLessEqual({"n1", "n3"}, set(fleet.voters(name)))

    def test_an_empty_node_without_peers_is_not_believed_while_another_endpoint_is_silent(self):
        with Nodes("a") as fleet:
            start = f"cluster start kv --size 1 --timeout 3 --endpoints {fleet.endpoints},{free_address()}"
            self.assertIn("only empty nodes without peers respond", fleet.flotilla(start, status=4))
            self.assertEqual(fleet.json("cluster list"), [])


class CandidateTests(unittest.TestCase):
    """n4 runs on an empty data directory, as if its disk were not mounted."""

    def setUp(self):
        self.fleet = self.enterContext(Nodes("aaaa"))
        self.fleet.flotilla("cluster start c --count 4 --members n1,n2,n3")
        self.fleet.create("hidden", "--members n4")
        self.fleet.replace_disks("n4")
        # n4 is shown as a candidate after its first connection, but any node may lead a cluster that is moved there.
        self.fleet.wait_for_connections()
        until("n4 is a candidate", lambda: "candidate" in self.fleet.shell("flotilla node status || true"))

    def expect_no_members(self):
        for number in range(1, 5):
            self.assertNotIn("@n4", self.fleet.flotilla(f"member list --cluster c-{number}"))

    def test_a_rebalance_moves_nothing_to_a_candidate(self):
        self.fleet.flotilla("rebalance")
        self.expect_no_members()

    def test_commands_refuse_a_candidate_until_it_is_rebuilt(self):
        for command in ("member move c-1@n1 n4", "member add c-2@n4", "cluster start new --members n4",
                        "node decommission n3 --to n4"):
            with self.subTest(command):
                self.assertIn("flotilla node rebuild", self.fleet.flotilla(command, status=1))
        self.expect_no_members()
        self.fleet.flotilla("node rebuild n4")
        self.fleet.flotilla("member move c-1@n1 n4")

    def test_stores_and_restores_are_refused_on_a_candidate_until_it_is_rebuilt(self):
        fleet, reason = self.fleet, "node n4 is running without the data directory that the fleet expects"
        archive = Archive(fleet, fleet.endpoints, "--clusters", "c-1")
        until("a snapshot is archived", archive.list)
        archive.program.kill()
        start = f"store start private --endpoints {fleet.addresses['n4']}"
        restore = f"flotilla-archiver restore --database {archive.database} --from c-1 --cluster copy --members n1,n4"
        with self.subTest("store start"):
            self.assertIn(reason, fleet.flotilla(start, status=1))
        with self.subTest("restore"):
            self.assertIn(f"nothing was restored: {reason}", fleet.shell(restore, status=1))
        self.assertFalse({"private", "copy"} & {each["name"] for each in fleet.json("cluster list")})
        fleet.flotilla("node rebuild n4")
        fleet.wait_for("n4")
        fleet.flotilla(start)
        fleet.shell(restore)
        self.assertEqual(fleet.voters("copy"), ["n1", "n4"])

    def test_a_decommission_does_not_report_a_candidate_as_empty(self):
        self.assertNotIn("has no members", self.fleet.flotilla("node decommission n4", status=5))
