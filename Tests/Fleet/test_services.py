"""How the four services treat SIGHUP, journald and the log format."""

import json
import os
import signal
import subprocess
import unittest
from pathlib import Path

from hosts import BIN, free_address, until
from nodes import Nodes


def ignores_hangups(process):
    status = dict(line.split(":", 1) for line in Path(f"/proc/{process.pid}/status").read_text().splitlines())
    return int(status["SigIgn"], 16) >> (signal.SIGHUP - 1) & 1


class ServiceTests(unittest.TestCase):
    def setUp(self):
        # Under nohup, the services would inherit an ignored signal.
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))
        self.fleet = self.enterContext(Nodes("a"))
        self.fleet.flotilla("cluster start etcd --machine tree --size 1")
        folder, endpoints = self.fleet.folder, ["--endpoints", self.fleet.endpoints]
        self.services = {
            name: [BIN / f"flotilla-{name}", *arguments, "--listen", free_address()] for name, arguments in {
                "node": ["--name", "other", "--data-dir", folder / "other", "--wal-max-size-bytes", str(8 << 20),
                         "--command-max-bytes", str(1 << 20)],
                "exporter": endpoints,
                "archiver": ["run", "--database", folder / "archive", *endpoints],
                "etcd": endpoints,
            }.items()}

    def check_hangups(self, service):
        def is_ready_after_hangup():
            service.process.send_signal(signal.SIGHUP)
            return "ready " in service.output()

        until("the program has begun", lambda: ignores_hangups(service.process) or service.output(), pause=0.001)
        self.assertTrue(ignores_hangups(service.process))
        until("the service is ready", is_ready_after_hangup, pause=0.001)
        service.process.send_signal(signal.SIGHUP)
        service.process.terminate()
        self.assertEqual(service.process.wait(60), 0)

    def test_services_survive_hangups_during_and_after_startup(self):
        for name, command in self.services.items():
            with self.subTest(name):
                self.check_hangups(self.fleet.start(name, *command))

    def failure_log(self, command, is_journal):
        """The standard error of a service that warns of an unknown variable and then fails."""
        log = self.fleet.folder / "journal"
        with log.open("w") as errors:
            stream = (log if is_journal else self.fleet.folder).stat()
            variables = {"JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}", "FLOTILLA_LOG_LEVL": "info"}
            subprocess.run(command, stderr=errors, env=os.environ | variables, timeout=60)
        return log.read_text().splitlines()

    def test_lines_have_priorities_only_in_the_journal(self):
        for name, command in self.services.items():
            for flags, priorities in [
                (["--certs-dir", self.fleet.folder / "absent"], {"<3>", "<4>"}),
                (["--log-level", "loud"], {"<3>", "<4>"}), (["--unknown"], {"<3>"}),
            ]:
                with self.subTest(name, flags=flags):
                    lines = self.failure_log(command + flags, is_journal=True)
                    self.assertEqual({line[:3] for line in lines} - {"<5>", "<6>"}, priorities, lines)
                    self.assertNotIn("<", {line[:1] for line in self.failure_log(command + flags, is_journal=False)})

    def test_startup_errors_have_the_log_format(self):
        for name, command in self.services.items():
            for flags in (["--certs-dir", self.fleet.folder / "absent"], ["--log-level", "loud"]):
                with self.subTest(name, flags=flags):
                    lines = self.failure_log([*command, *flags, "--log-format", "json"], is_journal=False)
                    levels = [json.loads(line)["level"] for line in lines]
                    self.assertEqual((levels[0], levels[-1]), ("warning", "error"), lines)
