"""What tools and probes ask: members, status, alarms and health."""

import contextlib
import json
import subprocess
import unittest

from grpc_client import Connection, curl, decode
from hosts import BIN, FlotillaHosts, free_address, run, until
from json_client import Client, Refused, b64, prefix, revision


def members(client, **headers):
    answer = json.loads(client.request("POST", "/v3/cluster/member/list", **headers)[1])
    return [url for member in answer["members"] for url in member["clientURLs"]]


class MemberTests(unittest.TestCase):
    def test_a_list_in_the_settings_has_gateways_that_are_down(self):
        with FlotillaHosts() as hosts:
            hosts.list_members()
            listed = hosts.client().call("cluster/member/list")["members"]
            self.assertEqual([each["ID"] for each in listed],
                             [hosts.client(host).get("a")["header"]["member_id"] for host in range(3)])
            for _, gateway in hosts.hosts:
                gateway.process.terminate()
                gateway.process.wait()
            hosts.revive(0)
            self.assertEqual(until("it answers", lambda: members(hosts.client())), hosts.urls)
            report = run("etcdctl", "--endpoints", hosts.urls[0], "endpoint", "health", "--cluster", status=1)
            self.assertIn(f"{hosts.urls[2]} is unhealthy", report)

    def test_every_gateway_names_the_leader_after_a_transfer(self):
        with FlotillaHosts() as hosts:
            until("all gateways are listed", lambda: len(members(hosts.client())) == 3)
            until("all members vote", lambda: hosts.flotilla("member", "list", "--cluster", "etcd").count("voter") == 3)
            host = (hosts.leader() + 1) % 3
            hosts.flotilla("transfer-leadership", f"n{host}", "--cluster", "etcd")
            states = [hosts.client(number).call("maintenance/status") for number in range(3)]
            self.assertEqual({state["leader"] for state in states}, {states[host]["header"]["member_id"]})

    def test_a_restored_copy_lists_no_gateway_of_its_source(self):
        with FlotillaHosts(1) as hosts:
            until("it has announced itself", lambda: "is served" in hosts.hosts[0][1].output())
            archive = [*hosts.reach(), "--database", hosts.folder / "archive"]
            hosts.start("archiver", BIN / "flotilla-archiver", "run", *archive, "--listen", free_address())
            restore = [BIN / "flotilla-archiver", "restore", *archive, "--from=etcd", "--cluster=copy", "--members=n0"]
            until("it is restored", lambda: subprocess.run(restore, capture_output=True).returncode == 0, pause=0.5)
            urls = sorted(hosts.gateway("--cluster", "copy")[0] for _ in range(2))
            self.assertNotIn(hosts.urls[0], members(Client(urls[0])))
            until("its own gateways find each other", lambda: members(Client(urls[0])) == urls)

    def test_a_gateway_can_list_the_address_that_was_dialled(self):
        with FlotillaHosts(1) as hosts:
            url, _ = hosts.gateway("--members", "dialled", "--advertise-client-url", "http://etcd.invalid:1")
            self.assertIn(url, run("etcdctl", "--endpoints", url, "member", "list"))
            self.assertEqual(members(Client(url), Host="[::1]:5"), ["http://[::1]:5"])
            self.assertEqual(members(Client(url), Host="a/b:5"), ["http://etcd.invalid:1"])


class ProbeTests(unittest.TestCase):
    def setUp(self):
        self.pages = Client(f"http://{free_address()}")
        self.hosts = self.enterContext(FlotillaHosts(1, flags=["--metrics-listen", self.pages.address]))
        self.client, self.url = self.hosts.client(), self.hosts.urls[0]

    def test_a_new_store_has_all_that_a_current_etcd_tells(self):
        version = json.loads(self.client.request("GET", "/version")[1])["etcdserver"]
        self.assertGreaterEqual(tuple(map(int, version.split("."))), (3, 5, 24))
        status = self.client.call("maintenance/status")
        self.assertEqual((status["version"], status["dbSizeQuota"]), (version, str(2 << 30)))
        self.assertGreater(int(status["dbSize"]), 0)
        self.assertEqual(list(self.client.call("auth/status")), ["header"])
        for method, page, answer in [
            ("GET", "/livez?verbose", (200, "[+]serializable_read ok\nok\n")), ("HEAD", "/readyz", (200, "")),
            ("GET", "/readyz/non_learner", (200, "ok\n")), ("GET", "/livez/other", (404, "Not Found\n")),
            ("GET", "/health", (200, '{"health":"true","reason":""}')),
        ]:
            self.assertEqual(self.client.request(method, page), answer)

    def test_health_follows_the_nodes(self):
        check = "grpc.health.v1.Health/Check"
        self.assertEqual([curl(self.url, check, fields) for fields in ({}, {1: b"other"})],
                         [(0, {1: [1]}), (5, "unknown service")])
        with contextlib.closing(Connection(self.url)) as connection:
            connection.call("grpc.health.v1.Health/Watch", {})
            self.assertEqual(decode(next(connection.messages)[1]), {1: [1]})
            self.hosts.hosts[0][0].kill()
            self.assertEqual([each.request("GET", "/livez")[0] for each in (self.client, self.pages)], [503, 503])
            self.assertEqual(decode(next(connection.messages)[1]), {1: [2]})
        self.assertEqual(self.client.request("GET", "/health?exclude=linearizable_read")[0], 503, "room is unknown")

    def test_the_stores_of_a_gateway_are_probed_at_once(self):
        pages, stores = Client(f"http://{free_address()}"), [f"--store=s{n}={free_address()}" for n in range(70)]
        self.hosts.gateway(*stores, "--never-create", "--metrics-listen", pages.address)
        # Each of these stores takes a second, and the client waits for a minute.
        self.assertEqual(pages.request("GET", "/livez?exclude=serializable_read")[0], 200)

    def test_a_full_store_has_an_alarm_until_the_usual_cure(self):
        client, etcdctl = self.client, ["etcdctl", "--endpoints", self.url, "--command-timeout=60s"]
        self.hosts.flotilla("limits", "--max-bytes", 9_000, "--cluster", "etcd")
        client.put("a", "x" * 10_000)
        self.assertRaisesRegex(Refused, "database space exceeded", client.call, "kv/put", key=b64("b"))
        self.assertIn("NOSPACE", run(*etcdctl, "alarm", "list"))
        self.assertEqual(self.pages.request("GET", "/health"), (503, '{"health":"false","reason":"ALARM NOSPACE"}'))
        pages = ["/health", "/health?exclude=NOSPACE", "/readyz"]
        self.assertEqual([client.request("GET", page)[0] for page in pages], [503, 200, 200])
        self.assertIn("still full", run(*etcdctl, "alarm", "disarm", status=1))
        for step in (f"compact {revision(client.call('kv/deleterange', **prefix('a')))}", "defrag", "alarm disarm"):
            run(*etcdctl, *step.split())
        self.assertEqual(run(*etcdctl, "alarm", "list"), "")
        client.put("b")
