"""A restore that does not fit harms neither the cluster that it would replace nor any other cluster."""
import unittest

from nodes import Nodes
from test_lost_fleet import Archive

MIB = 1 << 20


class RestoreCapacityTests(unittest.TestCase):
    def begin(self, zones):
        """Starts nodes with 128 MiB for states, and archives a tree of about 75 MiB."""
        self.fleet = self.enterContext(Nodes(zones, ["--memory-max-bytes", 256 * MIB]))
        self.fill("shop", 75)
        self.archive = Archive(self.fleet, self.fleet.endpoints, "--clusters", "shop")
        self.archive.wait_until_it_covers(["shop"])
        self.archive.program.kill()

    def fill(self, name, mebibytes, options=""):
        self.fleet.create(name, f"--machine tree {options or f'--size {len(self.fleet.nodes)}'}")
        (self.fleet.folder / "keys").write_text("".join(f"/{key}\t{'v' * 65_000}\n" for key in range(mebibytes * 16)))
        self.fleet.flotilla(f"import keys --cluster {name}")

    def restore(self, options, status=0):
        command = f"flotilla-archiver restore --database archive.sqlite --from shop {options} 2>&1"
        return self.fleet.shell(command, status)

    def clusters(self):
        return sorted(line.split("\t")[0] for line in self.fleet.flotilla("cluster list").splitlines())

    def test_a_copy_is_refused_and_a_replacement_uses_the_space_of_the_original_only_on_request(self):
        self.begin("a")
        for options in ["--dry-run", ""]:
            self.assertRegex(self.restore(f"--cluster copy --members n1 {options}", 1),
                             r"n1 lacks at least \d+ MiB of memory")
        self.fleet.flotilla("put /key later --cluster shop")
        self.assertRegex(self.restore("--cluster shop --replace", 1), r"n1 lacks at least \d+ MiB.*--delete-first")
        self.assertIn("estimates", self.restore("--cluster shop --replace --delete-first --dry-run"))
        self.assertFalse(self.fleet.has_key("shop"))
        self.restore("--cluster shop --replace --delete-first")
        self.assertTrue(self.fleet.has_key("shop"))
        self.assertEqual(self.clusters(), ["shop"])

    def test_a_backup_that_outgrows_its_estimate_leaves_nothing_behind_and_replaces_nothing(self):
        self.fleet = self.enterContext(Nodes("aa", ["--memory-max-bytes", 256 * MIB]))
        self.fleet.create("shop", "--machine tree --members n1")
        archive = Archive(self.fleet, self.fleet.endpoints, "--clusters", "shop", "--interval", 3600)
        archive.wait_until_it_covers(["shop"])
        (self.fleet.folder / "keys").write_text("".join(f"/{key}\t{'v' * 65_000}\n" for key in range(800)))
        self.fleet.flotilla("import keys --cluster shop")
        archive.wait_until_it_covers(["shop"])
        archive.program.kill()
        self.fill("large", 90, "--members n2")
        self.fleet.create("small", "--machine tree --members n2")
        for options in ["--cluster copy --members n2", "--cluster copy --members n1,n2",
                        "--cluster small --members n2 --replace"]:
            printed = self.restore(options, 1)
            self.assertRegex(printed, r"n2 lacks at least \d+ MiB of memory")
            self.assertIn("Nothing is left of the restore", printed)
            self.assertEqual(self.clusters(), ["large", "shop", "small"])
        self.assertTrue(self.fleet.has_key("small"))
        self.assertIn(" memory_refusals_total 0\n", self.fleet.flotilla("overview --node n2"))
