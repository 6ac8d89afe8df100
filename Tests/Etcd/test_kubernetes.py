"""kube-apiserver and kubectl, without a kubelet. Two API servers are tenants of the same gateways."""

import contextlib
import http.client
import itertools
import json
import os
import ssl
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from hosts import CLIENTS, FlotillaHosts, free_address, run, until
from json_client import Client, Refused

MAPS = "/api/v1/namespaces/default/configmaps"


class APIServer:
    def __init__(self, hosts, tenant):
        self.address, self.folder, self.own = free_address(), hosts.folder / tenant, hosts.certificate(tenant)
        self.folder.mkdir()
        (self.folder / "tokens").write_text("secret,admin,1,system:masters\n")
        key = self.own / "tls.key"
        self.program = hosts.start(
            tenant, CLIENTS / "kube-apiserver", "--etcd-servers", ",".join(hosts.urls),
            "--etcd-cafile", self.own / "ca.crt", "--etcd-certfile", self.own / "tls.crt", "--etcd-keyfile", key,
            "--tls-cert-file", self.own / "tls.crt", "--tls-private-key-file", key,
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--secure-port", self.address.split(":")[1],
            "--endpoint-reconciler-type=none", "--token-auth-file", self.folder / "tokens",
            "--service-account-key-file", self.own / "tls.crt", "--service-account-signing-key-file", key,
            "--service-account-issuer=https://localhost", "--service-cluster-ip-range=10.0.0.0/24",
            "--event-ttl=5s", "--etcd-compaction-interval=20s")
        self.tls = ssl.create_default_context(cafile=self.own / "ca.crt")

    def lines(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPSConnection(self.address, context=self.tls, timeout=70)) as connection:
            connection.request(method, path, body and json.dumps(body),
                               {"Authorization": "Bearer secret", "Content-Type": "application/json"})
            answer = connection.getresponse()
            if answer.status >= 300:
                raise Refused(answer.read())
            yield from answer

    def call(self, method, path, body=None):
        return json.loads(b"".join(self.lines(method, path, body)))

    def names(self, label):
        return {item["metadata"]["name"] for item in self.call("GET", f"{MAPS}?labelSelector={label}")["items"]}

    def wait(self):
        until("it is ready", lambda: list(self.lines("GET", "/readyz")) and self.call("GET", MAPS[:-11]), 180)

    def kubectl(self, line, body=None):
        return run(CLIENTS / "kubectl", "--kubeconfig", os.devnull, "--server", f"https://{self.address}",
                   "--token=secret", "--certificate-authority", self.own / "ca.crt", "--cache-dir", self.folder,
                   *line.split(), text=json.dumps(body))


class KubernetesTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.hosts = cls.enterClassContext(FlotillaHosts(flags=["--store-by-certificate"], clients=["a", "b"]))
        cls.first, cls.second = APIServer(cls.hosts, "a"), APIServer(cls.hosts, "b")
        cls.first.wait()
        cls.second.wait()

    def test_custom_resources_come_in_pages_and_stay_with_their_tenant(self):
        version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
        self.second.kubectl("apply -f -", {
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "boats.example.com"},
            "spec": {"group": "example.com", "scope": "Cluster", "names": {"plural": "boats", "kind": "Boat"},
                     "versions": [version]}})
        until("the kind is known", lambda: "boats" in self.second.kubectl("api-resources"))
        boats = [{"apiVersion": "example.com/v1", "kind": "Boat", "metadata": {"name": f"b{n}"}} for n in range(20)]
        self.second.kubectl("apply -f -", {"apiVersion": "v1", "kind": "List", "items": boats})
        self.second.kubectl("label boat b1 colour=red")
        self.second.kubectl("delete boat b2")
        self.assertEqual(len(self.second.kubectl("get boats --chunk-size 3 -o name").split()), 19)
        self.assertEqual(self.first.kubectl("get crd -o name"), "")

    def test_events_expire_and_history_is_compacted(self):
        path = "/api/v1/namespaces/default/events"
        for name in "abc":
            self.second.call("POST", path, {"metadata": {"name": name}, "involvedObject": {"namespace": "default"}})
        # Events are not cached, so this page is the gateway's.
        self.assertEqual(self.second.call("GET", f"{path}?limit=1")["metadata"]["remainingItemCount"], 2)
        until("the events expire", lambda: not self.second.call("GET", path)["items"])
        client = Client(self.hosts.urls[0], self.second.own)
        until("a compaction", lambda: "compacted" in client.request(
            "POST", "/v3/kv/range", '{"key": "YQ==", "revision": 2}')[1], 90)

    def test_nothing_is_lost_or_stale_while_each_host_is_killed(self):
        server, is_over, numbers = self.first, threading.Event(), itertools.count()
        created, watched, lists = [], [], []
        versions = [int(server.call("GET", MAPS)["metadata"]["resourceVersion"])]

        def create():
            name = f"m{next(numbers)}"
            server.call("POST", MAPS, {"metadata": {"name": name, "labels": {"load": "yes"}}})
            created.append(name)

        def read():
            self.assertEqual(set(created) - server.names("load"), set())
            lists.append(True)

        def watch():
            query = f"watch=1&labelSelector=load&timeoutSeconds=5&resourceVersion={versions[-1]}"
            for event in map(json.loads, server.lines("GET", f"{MAPS}?{query}")):
                self.assertEqual(event["type"], "ADDED", event)
                versions.append(int(event["object"]["metadata"]["resourceVersion"]))
                watched.append(event["object"]["metadata"]["name"])

        def repeat(step):
            while not is_over.is_set():
                with contextlib.suppress(Refused):
                    step()

        def goes_on():
            writes, reads = len(watched) + 300, len(lists) + 5
            until("the load goes on", lambda: len(watched) > writes and len(lists) > reads
                  or any(each.done() for each in work), 120)

        with ThreadPoolExecutor(6) as pool:
            work = [pool.submit(repeat, step) for step in [create] * 4 + [read, watch]]
            try:
                for host, step in itertools.product([0, 1, 2] * 2, (self.hosts.kill, self.hosts.revive)):
                    goes_on()
                    step(host)
            finally:
                is_over.set()
            for each in work:
                each.result()
        watch()
        # A new process has no cache, so this list is what the nodes have.
        server.program.kill()
        server.program.start()
        server.wait()
        self.assertEqual(sorted(watched), sorted(server.names("load")))
        self.assertEqual((set(created) - set(watched), versions), (set(), sorted(set(versions))))
        self.assertEqual(self.second.names("load"), set())
        print(f"{len(created)} of {next(numbers)} creations were acknowledged, and {len(lists)} lists were checked")
