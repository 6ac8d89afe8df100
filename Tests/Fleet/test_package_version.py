"""The versions of Debian packages."""

import unittest
from itertools import pairwise
from tempfile import TemporaryDirectory

from hosts import ROOT, run


class PackageVersionTests(unittest.TestCase):
    def test_patch_releases_and_untagged_builds_sort_in_order(self):
        folder = self.enterContext(TemporaryDirectory())
        inside = ["env", "-C", folder, "GIT_CONFIG_GLOBAL=/dev/null"]
        git = [*inside, "git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
        run(*git, "init")
        run(*git, "commit", "--allow-empty", "--message=First")
        versions = ["0.4"]
        for release in ("0.5.0", "0.5.1"):
            versions.append(run(*inside, ROOT / "ops/package-version", release).strip())
            run(*git, "tag", release)
            versions.append(run(*inside, ROOT / "ops/package-version", release).strip())
            self.assertEqual(versions[-1], release)
        for earlier, later in pairwise(versions):
            run("dpkg", "--compare-versions", earlier, "lt", later)
