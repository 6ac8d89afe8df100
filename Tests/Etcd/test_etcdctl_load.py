"""etcdctl's own checks of speed and size. They take over a minute, and need an idle machine."""

import unittest

from hosts import FlotillaHosts, run


class EtcdctlLoadTests(unittest.TestCase):
    def test_checks_pass(self):
        with FlotillaHosts() as hosts:
            for check in ("datascale", "perf"):
                output = run("etcdctl", "--endpoints", ",".join(hosts.urls), "check", check, "--auto-compact")
                self.assertRegex(output.splitlines()[-1], "^PASS")
