"""What protects a user who has read nothing: private files, closed ports, and true reports after mistakes."""

import os
import re
import shutil
import signal
import unittest

from hosts import BIN, ROOT, Group, free_address, run, until
from nodes import Nodes

# An address for documentation, which no host has. A service that accepts its settings then fails to listen.
NETWORK = "192.0.2.1:7401"
SMALL = ["--wal-max-size-bytes", 8 << 20, "--command-max-bytes", 1 << 20]


def accessible(folder, bits):
    """The data files and directories that have any of the permission bits."""
    return [str(path) for path in folder.rglob("*") if path.suffix != ".log" and path.stat().st_mode & bits]


def files_with(text, folder):
    return [path.name for path in folder.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


def start_archiver(fleet, *flags):
    archiver = fleet.start("archiver", BIN / "flotilla-archiver", "run", "--endpoints", fleet.endpoints, "--listen",
                           free_address(), "--database", fleet.folder / "archive.sqlite", *flags)
    until("the archiver is ready", lambda: "ready " in archiver.output())
    return archiver


def backups(fleet):
    """The number of a backup of each cluster."""
    rows = [line.split("\t") for line in fleet.shell("flotilla-archiver list --database archive.sqlite").splitlines()]
    return {row[1]: row[0] for row in rows}


class FileTests(unittest.TestCase):
    def test_new_and_existing_data_is_private_whatever_the_umask(self):
        self.addCleanup(os.umask, os.umask(0))
        with Nodes("a") as fleet:
            fleet.flotilla("cluster start kv --size 1")
            fleet.flotilla("put key value")
            archiver = start_archiver(fleet)
            fleet.flotilla("snapshot kv")
            until("the cluster is archived", lambda: "kv" in backups(fleet))
            fleet.shell("flotilla export keys.tsv; flotilla-archiver export --database archive.sqlite --to snapshot "
                        f"--snapshot {backups(fleet)['kv']}")
            self.assertEqual(accessible(fleet.folder, 0o077), [])
            archiver.kill()
            fleet.nodes["n1"].kill()
            fleet.shell(": >archiver.log; chmod -R o+rX n1 archive.sqlite archive.sqlite-* archive.sqlite.reserve")
            fleet.restart("n1")
            start_archiver(fleet)
            self.assertEqual(accessible(fleet.folder, 0o007), [])

    def test_the_documented_procedure_erases_a_deleted_cluster(self):
        text = (ROOT / "docs/operate/security.md").read_text().split("# Erasing a deleted cluster\n")[1]
        from_archive, from_node = re.findall(r"```sh\n(.*?)```", text, re.DOTALL)[:2]
        with Nodes() as fleet:
            fleet.create("other")
            fleet.create("kv")
            archiver = start_archiver(fleet)
            until("the cluster is archived", lambda: "kv" in backups(fleet))
            fleet.flotilla("put key confidential")
            fleet.flotilla("cluster delete kv")
            self.assertNotEqual(files_with("confidential", fleet.folder), [])
            archiver.kill()
            fleet.shell(from_archive)
            self.assertNotIn("kv", backups(fleet))
            for name, node in fleet.nodes.items():
                script = from_node.replace("/var/lib/flotilla/", "").replace("n1", name)
                check, move, rebuild = re.split(r"&&\s+systemctl .* &&", script)
                fleet.shell(check)
                node.kill()
                fleet.shell(move)
                fleet.restart(name)
                fleet.shell(rebuild)
            self.assertEqual(files_with("confidential", fleet.folder), [])
            self.assertTrue(fleet.has_key("other"))


class PortTests(unittest.TestCase):
    def test_a_network_port_needs_certificates_or_an_explicit_choice(self):
        with Group() as group:
            node = [BIN / "flotilla-node", "--name", "n1", "--data-dir", group.folder / "n1", *SMALL]
            for command, choice in [(node, ["--tls", "off"]), ([BIN / "flotilla-etcd"], ["--plain-clients"])]:
                refusal = run(*command, "--listen", NETWORK, status=2)
                self.assertRegex(refusal, f"Set certs-dir.*set {choice[0][2:]}")
                self.assertIn("listen", run(*command, "--listen", NETWORK, *choice, status=1))


class MistakeTests(unittest.TestCase):
    def test_a_node_refuses_the_write_ahead_log_that_it_has_moved_away_from(self):
        with Nodes("a") as fleet:
            node = fleet.nodes["n1"]
            fleet.flotilla("cluster start kv --size 1")
            node.kill()
            shutil.copytree(fleet.folder / "n1/wal", fleet.folder / "fast")
            forgetful = list(node.command)
            node.command += ["--wal-data-dir", str(fleet.folder / "fast")]
            fleet.restart("n1")
            fleet.flotilla("put /key kv")
            node.kill()
            self.assertIn("acknowledged writes could be lost", run(*forgetful, status=1))
            fleet.restart("n1")
            self.assertTrue(fleet.has_key("kv"))

    def test_nodes_with_one_advertised_address_serve_clients_and_are_not_healthy(self):
        with Nodes() as fleet:
            for name, node in fleet.nodes.items():
                node.command += ["--advertise", fleet.addresses["n1"], *(["--lead", "last-resort"] * (name == "n1"))]
                fleet.restart(name)
            fleet.wait_for("n1")
            self.assertIn("all advertise the address", fleet.flotilla("health", status=1))

    def test_nodes_that_have_never_met_are_not_healthy(self):
        with Nodes("a") as one, Group() as group:
            address = free_address()
            other = group.start("n2", BIN / "flotilla-node", "--name", "n2", "--listen", address, *SMALL,
                                "--data-dir", group.folder / "n2")
            until("the node listens", lambda: "ready n2" in other.output())
            self.assertIn("never met: n1; n2",
                          one.flotilla(f"health --endpoints {one.endpoints} --endpoints {address}", status=1))

    def test_the_archiver_joins_the_lists_of_a_repeated_option(self):
        with Nodes("a") as fleet:
            for name in ("first", "second"):
                fleet.flotilla(f"cluster start {name} --size 1")
            start_archiver(fleet, "--clusters", "first", "--clusters", "second")
            until("both clusters are archived", lambda: {"first", "second"} <= {*backups(fleet)})
            self.assertIn("--zone takes one value", run(*fleet.nodes["n1"].command, "--zone", "b", status=2))


class ReportTests(unittest.TestCase):
    def test_a_suggested_command_keeps_a_cluster_name_as_text(self):
        with Nodes() as fleet:
            fleet.create("plain")
            fleet.flotilla("cluster start 'team-$(touch ran)'")
            said = fleet.flotilla("node decommission n3", status=1)
            fleet.shell(re.search(r"flotilla member remove \S*team.*? --delete", said)[0] + " --timeout 30")
            self.assertFalse((fleet.folder / "ran").exists())
            self.assertEqual(fleet.voters("'team-$(touch ran)'"), ["n1", "n2"])

    def test_a_mistyped_member_is_not_reported_as_removed(self):
        with Nodes("a") as fleet:
            fleet.flotilla("cluster start kv --size 1")
            self.assertIn("kv@nx is not a member", fleet.flotilla("member remove kv@nx --delete", status=1))

    def test_a_move_succeeds_if_the_old_node_fails_meanwhile(self):
        with Nodes("aaaa") as fleet:
            fleet.create("kv", "--members n1,n2,n3")
            fleet.flotilla("transfer-leadership n1")
            move = fleet.start("move", BIN / "flotilla", "member", "move", "kv@n3", "n4", "--timeout", 30,
                               "--endpoints", fleet.endpoints)

            def has_begun():
                move.suspend()
                return "kv@n4" in fleet.flotilla("member list") or move.process.send_signal(signal.SIGCONT)

            until("the move has begun", has_begun, pause=0.001)
            fleet.nodes["n3"].kill()
            move.process.send_signal(signal.SIGCONT)
            self.assertEqual(move.process.wait(120), 0, move.output())
            self.assertEqual(fleet.voters("kv"), ["n1", "n2", "n4"])
