"""Runs the SQS tests of moto's source package against the gateway. moto-failures.txt lists those that must fail."""

import os
import subprocess
import sys
import tarfile
import unittest
from importlib.metadata import version
from pathlib import Path
from xml.etree import ElementTree

from hosts import run
from sqs_fleet import Gateway, SQSFleet

# The other files need moto's own server, or its other services.
FILES = ["test_sqs.py", "test_sqs_message_attributes.py"]


class MotoTests(unittest.TestCase):
    maxDiff = None

    def test_only_the_listed_tests_fail(self):
        lines = Path(__file__).with_name("moto-failures.txt").read_text().splitlines()
        expected = {line.strip() for line in lines if line.startswith(" ")}
        with SQSFleet() as fleet:
            run(
                sys.executable,
                "-m",
                "pip",
                "download",
                "--quiet",
                "--no-deps",
                "--no-binary",
                "moto",
                f"moto=={version('moto')}",
                "--dest",
                fleet.folder,
            )
            with tarfile.open(next(fleet.folder.glob("moto-*.tar.gz"))) as archive:
                wanted = [
                    each for each in archive if each.name.endswith("/tests/__init__.py") or "/test_sqs/" in each.name
                ]
                archive.extractall(fleet.folder, wanted)
            # moto's own fixture would ask another service for the account.
            (fleet.folder / f"moto-{version('moto')}/tests/conftest.py").write_text(
                "import pytest\naccount_id = pytest.fixture(lambda: '123456789012', name='account_id')\n"
            )
            # Some tests expect the address of moto's server in queue URLs.
            gateway = Gateway(fleet, "--public-url", "http://localhost:5000")
            variables = {
                "TEST_SERVER_MODE": "true",
                "TEST_SERVER_MODE_ENDPOINT": gateway.url,
                "MOTO_CALL_RESET_API": "false",
                "AWS_ACCESS_KEY_ID": "any",
                "AWS_SECRET_ACCESS_KEY": "any",
            }
            # This also confines the tests that create their clients outside moto's decorator.
            variables["AWS_ENDPOINT_URL"] = gateway.url
            report = fleet.folder / "report.xml"
            ended = subprocess.run(
                [
                    "pytest",
                    "--quiet",
                    "--tb=short",
                    f"--junit-xml={report}",
                    *(f"tests/test_sqs/{file}" for file in FILES),
                ],
                cwd=fleet.folder / f"moto-{version('moto')}",
                env=os.environ | variables,
                capture_output=True,
                text=True,
            )
            cases = list(ElementTree.parse(report).iter("testcase"))
        print(ended.stdout.splitlines()[-1], end=" ", flush=True)
        self.assertGreater(len(cases), 100, ended.stdout)
        failed = {
            case.get("name") for case in cases if case.find("failure") is not None or case.find("error") is not None
        }
        self.assertEqual(failed, expected, ended.stdout)
