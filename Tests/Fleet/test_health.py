"""What the command lines tell a script about failures."""

import json
import os
import socket
import struct
import subprocess
import unittest

from hosts import BIN, Group, run, until
from nodes import Nodes


def problems(fleet):
    """The code and subject of each problem that `flotilla health` finds through the first node."""
    ended = subprocess.run([BIN / "flotilla", "health", "--output", "json", "--endpoints", fleet.addresses["n1"]],
                           capture_output=True, text=True, timeout=60)
    report = json.loads(ended.stdout)
    assert (ended.returncode, report["healthy"]) == ((1, False) if report["problems"] else (0, True)), ended
    return {(each["code"], each.get("node") or each.get("cluster")) for each in report["problems"]}


def error_code(output):
    return json.loads(output.splitlines()[-1])["error"]["code"]


class HealthTests(unittest.TestCase):
    def test_a_lost_quorum_is_reported_at_once_and_the_members_are_still_listed(self):
        with Nodes() as fleet:
            fleet.create("kv", "--members n1,n2,n3")
            until("the fleet is healthy", lambda: not problems(fleet))
            self.assertEqual(fleet.flotilla("health"), "healthy: 3 nodes, 1 cluster\n")
            fleet.shell("flotilla server stop kv@n2; flotilla server stop kv@n3")
            self.assertEqual(problems(fleet), {("no_leader", "kv")})
            self.assertEqual(error_code(fleet.flotilla("health --output json", status=1)), "check_failed")
            fleet.shell("flotilla server start kv@n2; flotilla server start kv@n3")
            until("the fleet is healthy again", lambda: not problems(fleet))
            fleet.nodes["n2"].kill()
            fleet.nodes["n3"].suspend()
            self.assertLessEqual({("unreachable", "n2"), ("unreachable", "n3"), ("no_leader", "kv")}, problems(fleet))
            until("n1 is not the leader", lambda: fleet.json("overview --node n1")["servers"][0]["state"] != "leader")
            lines = fleet.flotilla("member list --timeout 3", status=4).splitlines()
            self.assertEqual(lines[:3], [
                f"kv@{name}\tvoter\t{'reachable' if name == 'n1' else 'unreachable'}\t-\t{address}"
                for name, address in fleet.addresses.items()])
            fleet.nodes["n1"].kill()
            self.assertEqual(error_code(fleet.flotilla("health --output json --timeout 0.5", status=4)), "unreachable")

    def test_clusters_that_no_node_lists_are_not_overlooked(self):
        with Nodes() as fleet:
            fleet.create("single", "--members n3")
            for name in ("moved", "deleted"):
                fleet.create(name, "--members n3,n2")
                fleet.flotilla(f"member remove {name}@n2")
            # n3 commits a removal alone. If it were killed before it has told n2, n2 would look for a leader.
            until("n2 knows of its removals",
                  lambda: [each["state"] for each in fleet.json("overview --node n2")["servers"]] == ["removed"] * 2)
            fleet.flotilla("cluster delete deleted")
            until("the files of removed members are no problem", lambda: not problems(fleet))
            fleet.flotilla("node can-stop n3 --wait --ignore-small")
            fleet.nodes["n3"].kill()
            silent = {("unreachable", "n3"), ("incomplete", None), ("no_leader", "single"), ("no_leader", "moved")}
            until("the catalogue has a leader that names the clusters", lambda: problems(fleet) == silent)
            fleet.replace_disks("n3")
            self.assertTrue(problems(fleet))
            lost = {("cluster_lost", "single"), ("cluster_lost", "moved")}
            until("the empty disk is reported", lambda: problems(fleet) >= lost | {("candidate_disk", "n3")})
            fleet.flotilla("node rebuild n3")
            until("only the lost clusters are reported", lambda: problems(fleet) == lost)

    def test_operators_get_in_and_see_the_cause_when_clients_have_used_all_connections(self):
        with Nodes("a", ["--memory-max-bytes", 256 << 20]) as fleet:
            fleet.flotilla("cluster start kv --size 1")
            host, port = fleet.endpoints.split(":")

            def is_admitted():
                client = self.enterContext(socket.create_connection((host, int(port)), 60))
                client.sendall(struct.pack("<IIQ4sHHQB", 37, 1, 0, b"FLTL", 1, 0, 0, 2) + os.urandom(8))
                return client.recv(999)[4:5] == b"\2"

            # The node may notice late that an earlier command has closed its connection.
            until("health fails", lambda: not is_admitted() and problems(fleet) == {("refuses_clients", "n1")}, pause=0)
            self.assertIn("connection limit", fleet.flotilla("put a b --timeout 1", status=4))
            fleet.flotilla("node ready --working")
            self.assertGreaterEqual(fleet.json("overview")["values"]["refused_connections_total"], 2)

    def test_warnings_and_the_readiness_probe_name_a_node_that_is_left_alone(self):
        with Nodes("abb") as fleet:
            fleet.create("kv")
            until("there is no warning", lambda: not fleet.json("health")["warnings"])
            fleet.flotilla("health --strict")
            fleet.flotilla("node can-stop --zone a --wait")
            self.assertIn("n2, n3 must not stop", fleet.flotilla("node can-stop --zone b", status=1))
            self.assertIn("no running node is in the zone c", fleet.flotilla("node can-stop --zone c", status=4))
            fleet.flotilla("server stop kv@n3")
            until("another member leads", lambda: not problems(fleet))
            self.assertIn("warning: member kv@n3 is stopped", fleet.flotilla("health --strict", status=1))
            probe = f"FLOTILLA_READY_WORKING=true flotilla node ready --endpoints {fleet.addresses['n1']}"
            fleet.shell(probe)
            for name in ("n2", "n3"):
                fleet.nodes[name].kill()
            until("the probe fails", lambda: "not connected to a majority" in fleet.shell(f"{probe} 2>&1 || true"))
            fleet.flotilla("node ready n1")


class ErrorCodeTests(unittest.TestCase):
    def test_the_archiver_reports_codes(self):
        with Group() as group:
            (group.folder / "text").write_text("not a database\n" * 100)
            for arguments, status, code in [
                (["lst"], 2, "usage"), (["list"], 2, "usage"),
                (["list", "--database", group.folder / "absent"], 1, "not_found"),
                (["verify", "--database", group.folder / "text"], 1, "file_error"),
            ]:
                with self.subTest(arguments):
                    output = run(BIN / "flotilla-archiver", *arguments, "--output", "json", status=status)
                    self.assertEqual(error_code(output), code)

    def test_a_failed_child_process_and_unwritable_output_have_codes(self):
        with Nodes("a") as fleet:
            fleet.flotilla("cluster start locks --machine locks --size 1")
            for line, status, code in [
                ("lock a --cluster locks -- false", 1, "command_failed"), ("cluster list >/dev/full", 5, "file_error"),
            ]:
                self.assertEqual(error_code(fleet.flotilla(f"--timeout 30 --output json {line}", status)), code)
