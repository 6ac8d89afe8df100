"""The test suites of two clients, from their source packages. What passes on etcd must pass on a gateway."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

from hosts import EtcdHosts, FlotillaHosts, run

NEEDED = ["setuptools<80", "wheel", "pbr", "requests", "futurist", "testtools", "oslotest", "grpcio", "protobuf<3.21",
          "six", "tenacity==6.1.0", "hypothesis<5", "mock", "pytest<8", "pytest-timeout"]


class PythonClientTests(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        run(sys.executable, "-m", "venv", cls.folder)
        run(cls.folder / "bin/pip", "install", *NEEDED)

    def passed(self, package, kind):
        with kind(1) as hosts:
            run("tar", "-xf", self.folder / f"{package}.tar.gz", "-C", hosts.folder)
            for source in (hosts.folder / package).rglob("*.py"):
                # The suites delete keys at etcd's usual port, where a real one may listen.
                # Debian's etcd has no /v3alpha.
                if "_pb2" not in source.name:
                    text = source.read_text().replace("2379", hosts.urls[0].split(":")[2])
                    source.write_text(text.replace("v3alpha", "v3") if kind is EtcdHosts else text)
            environment = {"PATH": os.environ["PATH"], "PBR_VERSION": "2.0.0",
                           "ETCDCTL_ENDPOINTS": hosts.urls[0], "TEST_ETCD_VERSION": "v3.4.23"}
            subprocess.run([self.folder / "bin/python", "-m", "pytest", "-q", "--tb=line", "--disable-warnings",
                            "--timeout=120", "--junitxml=report.xml"], cwd=hosts.folder / package, env=environment)
            cases = ElementTree.parse(hosts.folder / package / "report.xml").iter("testcase")
            return {case.get("classname").split(".")[-1] + "." + case.get("name") for case in cases
                    if not {part.tag for part in case} & {"failure", "error", "skipped"}}

    def compare(self, name, version, least, different):
        run(self.folder / "bin/pip", "download", "--no-deps", "--no-binary", name, "--no-build-isolation",
            "--dest", self.folder, f"{name}=={version}")
        theirs, ours = [self.passed(f"{name}-{version}", kind) for kind in (EtcdHosts, FlotillaHosts)]
        print(f"{name} {version}: {len(theirs)} tests pass on etcd, and {len(ours & theirs)} of them on Flotilla")
        self.assertGreaterEqual(len(theirs), least)
        self.assertEqual(theirs - ours, different)

    def test_etcd3gw(self):
        self.compare("etcd3gw", "2.0.0", 22, set())

    def test_python_etcd3(self):
        # The gateway has no hashes, and its alarms can't be set.
        alarms = ["create_alarm_all_members", "create_alarm_specific_member", "list_alarms", "disarm_alarm"]
        different = {"TestEtcd3.test_hash", *(f"TestAlarms.test_{name}" for name in alarms)}
        self.compare("etcd3", "0.12.0", 75, different)
