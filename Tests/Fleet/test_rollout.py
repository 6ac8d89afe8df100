"""The Kubernetes manifests, and ops/kubernetes/rollout with real nodes behind a mock kubectl."""

import json
import os
import socketserver
import subprocess
import sys
import threading
import unittest

import yaml
from hosts import BIN, ROOT, run
from nodes import Nodes

OBJECTS = [each for file in (ROOT / "ops/kubernetes").glob("*.yaml") for each in yaml.safe_load_all(file.read_text())]
SPEC = next(each["spec"] for each in OBJECTS if each["kind"] == "StatefulSet")
PROBE = SPEC["template"]["spec"]["containers"][0]["readinessProbe"]["exec"]["command"]
# Forwards its arguments and input to MockKubernetes.
KUBECTL = f"""#!{sys.executable} -S
import json, socket, sys
connection = socket.socket(socket.AF_UNIX)
connection.connect(sys.argv[0] + ".socket")
connection.sendall(json.dumps([sys.argv[1:], sys.stdin.read()]).encode() + b"\\n")
status, output = json.load(connection.makefile())
print(output)
sys.exit(status)
"""


def named(kind, name):
    return next(each["spec"] for each in OBJECTS if (each["kind"], each["metadata"]["name"]) == (kind, name))


class MockKubernetes(Nodes):
    """A StatefulSet whose pods are local nodes. The revision "crashes" never starts, and "unready" fails its probe."""

    def __init__(self, flags=()):
        super().__init__(flags=flags)
        self.revision, self.strategy, self.observed_generation = "first", SPEC["updateStrategy"], 1
        self.revisions = dict.fromkeys(self.nodes, self.revision)
        self.ready, self.terminating, self.deleted = set(self.nodes), set(), []
        self.after_drain = lambda: None
        (self.folder / "kubectl").write_text(KUBECTL)
        (self.folder / "kubectl").chmod(0o755)
        self.server = socketserver.UnixStreamServer(str(self.folder / "kubectl.socket"), self.serve)
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *failure):
        self.server.shutdown()
        self.server.server_close()
        super().__exit__(*failure)

    def serve(self, connection, *_):
        with connection.makefile() as request:
            connection.sendall(json.dumps(self.kubectl(*json.loads(request.readline()))).encode())

    def kubectl(self, arguments, body):
        assert arguments[0] == "--namespace=test"
        match arguments[1:]:
            case ["get", "statefulset", "flotilla", _]:
                return 0, json.dumps({
                    "metadata": {"uid": "set", "generation": 1}, "spec": SPEC | {"updateStrategy": self.strategy},
                    "status": {"observedGeneration": self.observed_generation, "updateRevision": self.revision}})
            case ["get", "pods", *_]:
                return 0, json.dumps({"items": [self.pod(name) for name in self.nodes]})
            case ["exec", _, "--container=node", "--", *command]:
                return self.execute(*command)
            case ["delete", "--raw", path, _]:
                name = path.removeprefix("/api/v1/namespaces/test/pods/")
                assert json.loads(body)["preconditions"].items() <= self.pod(name)["metadata"].items()
                self.replace(name)
                return 0, ""
        return 1, "not found"

    def execute(self, *command):
        environment = {"PATH": f"{BIN}:{os.environ['PATH']}", "FLOTILLA_ENDPOINTS": self.endpoints}
        result = subprocess.run(command, env=environment, capture_output=True, text=True)
        if "drain" in command:
            self.after_drain()
        return result.returncode, result.stdout + result.stderr

    def pod(self, name):
        """A killed node still appears ready, as it does until Kubernetes notices the failure of a host."""
        revision = self.revisions[name]
        probe = [*PROBE[:PROBE.index("--endpoints")], "--wait", "--timeout=1", "--endpoints", self.addresses[name]]
        if name not in self.ready and revision not in ("crashes", "unready") and self.execute(*probe)[0] == 0:
            self.ready.add(name)
        metadata = {"name": name, "namespace": "test", "uid": f"{name}-{revision}", "resourceVersion": "1",
                    "labels": {"controller-revision-hash": revision}, "ownerReferences": [{"uid": "set"}]}
        if name in self.terminating:
            metadata["deletionTimestamp"] = "2027-01-01T00:00:00Z"
        return {"metadata": metadata, "spec": SPEC["template"]["spec"], "status": {
            "conditions": [{"type": "Ready", "status": str(name in self.ready)}],
            "containerStatuses": [{"name": "node", "state": {"waiting" if revision == "crashes" else "running": {}}}]}}

    def replace(self, name):
        self.nodes[name].kill()
        self.deleted.append(name)
        self.ready.discard(name)
        self.revisions[name] = self.revision
        if self.revision != "crashes":
            self.restart(name)

    def rollout(self, revision, *flags, status=0):
        self.revision, self.deleted = revision, []
        return run("env", f"PATH={self.folder}:{os.environ['PATH']}", sys.executable, ROOT / "ops/kubernetes/rollout",
                   "-n", "test", "--timeout", 2 if status else 60, *flags, status=status)


class ManifestTests(unittest.TestCase):
    def test_kubernetes_does_not_replace_nodes_automatically(self):
        self.assertEqual(SPEC["updateStrategy"], {"type": "OnDelete", "rollingUpdate": None})

    def test_an_isolated_node_is_unready_but_keeps_its_name(self):
        # Release 0.5 would reject the flag --working, so a rollback would never finish.
        self.assertEqual(PROBE[:5], ["env", "FLOTILLA_READY_WORKING=true", "flotilla", "node", "ready"])
        self.assertNotIn("--working", PROBE)
        self.assertTrue(named("Service", SPEC["serviceName"])["publishNotReadyAddresses"])

    def test_the_node_and_the_archiver_have_a_day_to_recover(self):
        for spec in (SPEC, named("Deployment", "flotilla-archiver")):
            probe = spec["template"]["spec"]["containers"][0]["startupProbe"]
            self.assertGreaterEqual(probe["periodSeconds"] * probe["failureThreshold"], 86_400)

    def test_services_request_all_memory_that_they_may_use(self):
        pods = [each["spec"]["template"]["spec"] for each in OBJECTS if each["kind"] in ("StatefulSet", "Deployment")]
        for container in (each for pod in pods for each in pod["containers"] + pod.get("initContainers", [])):
            resources = container["resources"]
            self.assertEqual(resources["requests"]["memory"], resources["limits"]["memory"], container["name"])


class FullFleetTests(unittest.TestCase):
    def test_full_memory_on_all_nodes_does_not_block_a_rollout(self):
        fleet = self.enterContext(MockKubernetes(["--memory-max-bytes", 256 << 20]))
        fleet.create("kv", "--machine tree --members n1,n2,n3")
        (fleet.folder / "records").write_text("".join(f"/{number}\t{'x' * 100_000}\n" for number in range(1500)))
        self.assertIn("no_room", fleet.flotilla("import records", status=1))
        fleet.rollout("second")
        self.assertEqual(fleet.deleted, ["n3", "n2", "n1"])


class RolloutTests(unittest.TestCase):
    def setUp(self):
        self.fleet = self.enterContext(MockKubernetes())
        self.fleet.create("kv", "--members n1,n2,n3")
        self.fleet.flotilla("node can-stop n3 --wait")

    def expect_success(self, revision, deleted, *flags):
        self.fleet.rollout(revision, *flags)
        self.assertEqual(self.fleet.deleted, deleted)
        self.assertEqual(self.fleet.ready, {"n1", "n2", "n3"})
        self.assertTrue(self.fleet.has_key("kv"))

    def expect_failure(self, revision, deleted, reason, *flags):
        self.assertIn(reason, self.fleet.rollout(revision, *flags, status=1))
        self.assertEqual(self.fleet.deleted, deleted)

    def test_a_failure_during_the_drain_stops_the_rollout_until_the_node_returns(self):
        self.fleet.after_drain = self.fleet.nodes["n1"].kill
        self.expect_failure("second", [], "n3 must not stop")
        self.assertTrue(self.fleet.has_key("kv"))
        self.fleet.after_drain = lambda: None
        self.fleet.restart("n1")
        # This fails if n3 is still drained.
        self.fleet.flotilla("node can-stop n2 --wait")
        self.expect_success("second", ["n3", "n2", "n1"])
        self.expect_success("second", [])

    def test_a_bad_image_reaches_one_pod_and_is_rolled_back(self):
        for revision in ("crashes", "unready"):
            self.fleet.flotilla("node can-stop n3 --wait")
            self.expect_failure(revision, ["n3"], "not ready: n3")
            self.expect_success("first", ["n3"])

    def test_a_bad_image_on_all_pods_is_rolled_back(self):
        self.fleet.revision = "crashes"
        for name in self.fleet.nodes:
            self.fleet.replace(name)
        self.expect_success("first", ["n3", "n2", "n1"])

    def test_an_unready_node_with_the_only_voter_stops_only_with_ignore_small(self):
        self.fleet.create("single", "--members n3")
        self.fleet.revisions["n3"] = "unready"
        self.fleet.ready.remove("n3")
        self.expect_failure("first", [], "n3 must not stop")
        self.expect_success("first", ["n3"], "--ignore-small", "--without-certificate")

    def test_no_pod_is_deleted_while_kubernetes_makes_other_changes(self):
        self.fleet.after_drain = lambda: self.fleet.terminating.add("n2")
        self.expect_failure("second", [], "the pods changed")
        self.expect_failure("second", [], "still terminating: n2")
        self.fleet.observed_generation = 0
        self.expect_failure("first", [], "has not processed")
        self.fleet.strategy = {"type": "RollingUpdate"}
        self.expect_failure("second", [], "to OnDelete first")
        self.expect_failure("second", [], "not found", "--statefulset=other")
