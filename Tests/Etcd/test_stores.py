"""Several stores behind one gateway, certificates and rights."""

import contextlib
import re
import shutil
import unittest
from functools import partial

from grpc_client import Connection, decode, encode
from hosts import BIN, FlotillaHosts, Group, free_address, run, until
from json_client import Client, Refused, b64, revision


class StoreTests(unittest.TestCase):
    def test_a_tenant_that_does_not_read_fills_only_its_own_buffer(self):
        with FlotillaHosts(1) as hosts:
            address, pages = free_address(), free_address()
            url, _ = hosts.gateway("--store", f"b={address}", "--buffer-max-bytes", 16 << 20, "--metrics-listen", pages)
            first, second = Client(url), Client(f"http://{address}")
            with contextlib.closing(Connection(url, stream_window=1_000)) as stalled:
                for _ in range(40):
                    stalled.call("Watch/Watch", {1: encode({1: b"key"})})
                    next(stalled.messages)
                self.assertEqual(first.metric("flotilla_etcd_watches"), 40)
                first.put("key", "x" * 1_000_000)
                until("the watches have events", lambda: first.metric("flotilla_etcd_buffer_bytes") > 2_000_000)
                first.put("key", "x" * 1_000_000)
                # Frozen streams end with code 14 after some seconds. No watch may end for another reason.
                self.assertEqual([code for code in range(1, 17) if code != 14 and first.calls(code)], [])
                for _ in range(40):
                    stalled.call("KV/Range", {1: b"key"})
                until("calls are refused", lambda: first.metric('flotilla_etcd_calls_total{cluster="etcd",code="8"}'))
                self.assertNotIn("kvs", second.get("key"))
                watch = second.watch(key=b64("key"))
                self.assertEqual(second.put("key", "y" * 1_000_000), revision(next(watch)))
                self.assertLessEqual(first.metric("flotilla_etcd_buffer_bytes"), 16 << 20)
            self.assertNotIn('"b"', first.request("GET", "/metrics")[1])
            self.assertEqual(Client(f"http://{pages}").metric('flotilla_etcd_watches{cluster="b"}'), 1)

    def test_long_answers_take_turns_in_a_small_buffer(self):
        with FlotillaHosts(1, flags=["--buffer-max-bytes", str(32 << 20)]) as hosts:
            client, connection = hosts.client(), self.enterContext(contextlib.closing(Connection(hosts.urls[0])))
            for number in range(50):
                client.put(f"k{number}", "x" * 100_000)
            for _ in range(12):
                connection.call("KV/Range", {1: b"k", 2: b"l"})
            until("responses wait for this client", lambda: client.metric("flotilla_etcd_buffer_bytes") > 9_000_000)
            self.assertEqual([len(decode(next(connection.messages)[1])[2]) for _ in range(12)], [50] * 12)
            for _ in range(12):
                connection.call("Watch/Watch", {1: encode({1: b"k", 2: b"l", 6: True})})
                next(connection.messages)
            client.call("kv/deleterange", key=b64("k"), range_end=b64("l"))
            self.assertEqual([len(decode(next(connection.messages)[1])[11]) for _ in range(12)], [50] * 12)

    def test_a_certificate_chooses_the_store_and_the_rights(self):
        with FlotillaHosts(1, clients=["a", "b", "c"]) as hosts:
            access = hosts.folder / "tenants"
            access.write_text("client/a write *\nclient/b read etcd-b\n")
            url, _ = hosts.gateway("--store-by-certificate", "--access-file", access)
            own = hosts.certificate("a")
            run("etcdctl", "--endpoints", url, "--command-timeout=60s", "--cacert", own / "ca.crt",
                "--cert", own / "tls.crt", "--key", own / "tls.key", "put", "/key", "1")
            self.assertEqual(hosts.flotilla("get", "/key", "--cluster", "etcd-a"), "1\n")
            reader = Client(url, hosts.certificate("b"))
            self.assertNotIn("kvs", reader.get("/key"))
            with self.assertRaisesRegex(Refused, "client/b may not write"):
                reader.call("kv/txn", success=[{"request_txn": {"success": [{"request_put": {"key": b64("a")}}]}}])
            for certificate in (hosts.certificate("c"), hosts.folder / "certs/node/n0"):
                self.assertRaises(OSError, Client(url, certificate).get, "/key")
            self.assertNotIn("etcdserver", run("sh", "-c", f"! curl -s --cacert '{own}/ca.crt' {url}/version"))
            watch = reader.watch(key=b64("/key"))
            access.write_text("client/a write *\n")
            self.assertRaisesRegex(Refused, "client/b may not read", next, watch)

    def test_a_deleted_store_stays_away_until_it_is_replaced(self):
        with FlotillaHosts(1) as hosts:
            client = hosts.client()
            watch = client.watch(key=b64("a"))
            hosts.flotilla("cluster", "delete", "etcd")
            self.assertRaisesRegex(Refused, "no leader", next, watch)
            until("the gateway knows", lambda: "can't be used" in hosts.hosts[0][1].output().split("is served")[-1])
            # The gateway looks for the cluster several times meanwhile.
            self.assertRaisesRegex(AssertionError, "no leader", until, "it is back", lambda: client.get("a"), 3)
            hosts.flotilla("cluster", "start", "etcd", "--machine=tree", "--members=n0", "--set", "first-revision=500")
            until("the new store is served", lambda: revision(client.get("a", serializable=True)) == 500)
            self.assertEqual(next(client.watch(key=b64("a"), start_revision=2))["compact_revision"], "500")

    def test_a_restarted_gateway_waits_until_an_operator_creates_a_deleted_store_again(self):
        with FlotillaHosts(1) as hosts:
            old = hosts.client()
            old.put("a", "1")
            hosts.flotilla("cluster", "delete", "etcd")
            hosts.hosts[0][0].kill()
            hosts.revive(0)
            url, gateway = hosts.gateway()
            until("the gateway decides", lambda: re.search("was deleted|is served", gateway.output()))
            self.assertRaisesRegex(Refused, "no leader", Client(url).get, "a")
            hosts.flotilla(*re.search("`flotilla (cluster start .*)`", gateway.output())[1].split())
            for client in (old, Client(url)):
                self.assertNotIn("kvs", until("the new store is served", partial(client.get, "a")))

    def test_a_gateway_creates_no_store_while_a_silent_endpoint_may_have_it(self):
        with Group() as group:
            nodes, address = {name: free_address() for name in ("n1", "n2", "n3")}, free_address()
            reach, client = ["--endpoints", ",".join(nodes.values())], Client(f"http://{address}")
            # No node has n3 in its settings, so n1 and n2 forget it when they lose their disks.
            for name, own in nodes.items():
                group.start(name, BIN / "flotilla-node", "--name", name, "--listen", own, "--data-dir",
                            group.folder / name, "--peer", f"n1={nodes['n1']}", "--peer", f"n2={nodes['n2']}")
            for own in nodes.values():
                run(BIN / "flotilla", "node", "ready", "--wait", "--timeout", 30, "--endpoints", own)
            command = [BIN / "flotilla-etcd", "--store", f"etcd={address}", *reach]
            group.start("first-gateway", *command)
            until("the store is created", lambda: client.put("key", "old"))
            for program in group.programs:
                program.kill()
            for name, node in zip(("n1", "n2"), group.programs, strict=False):
                shutil.rmtree(group.folder / name)
                node.start()
            # The gateway would also refuse if it were faster than these nodes, which is not the case to be tested.
            for name in ("n1", "n2"):
                run(BIN / "flotilla", "node", "ready", "--wait", "--timeout", 30, "--endpoints", nodes[name])
            gateway = group.start("gateway", *command)
            until("the gateway decides", lambda: re.search("flotilla cluster start|is served", gateway.output()))
            advice = re.search(r"warning.*flotilla (cluster start etcd( --\w+ [\w,]*\w)*)", gateway.output())
            self.assertTrue(advice, gateway.output())
            self.assertEqual(run(BIN / "flotilla", "cluster", "list", "--endpoints", nodes["n1"]), "")
            run(BIN / "flotilla", *advice[1].split(), "--timeout", 30, *reach)
            until("the new store is served", lambda: client.put("key", "new"))

    def test_a_gateway_is_ready_while_it_has_the_store_that_its_clients_know(self):
        # A node keeps the files of a deleted cluster only while a fifth of its disk is free.
        with Group() as group, FlotillaHosts(1, parent=group.empty_disk()) as hosts:
            pages = Client(f"http://{free_address()}")
            url, gateway = hosts.gateway("--cluster", "own", "--never-create", "--metrics-listen", pages.address)
            until("it names the cure", lambda: "flotilla cluster start own" in gateway.output())
            self.assertEqual(pages.request("GET", "/readyz")[0], 503)
            hosts.flotilla("cluster", "start", "own", "--machine=tree", "--members=n0")
            until("it is ready", lambda: pages.request("GET", "/readyz")[0] == 200)
            written = Client(url).put("a", "1")
            hosts.flotilla("cluster", "delete", "own")
            until("it is not ready", lambda: pages.request("GET", "/readyz")[0] == 503)
            kept = until("the data is kept", lambda: run(BIN / "flotilla-archiver", "discarded", hosts.folder / "n0"))
            run(BIN / "flotilla-archiver", "restore", "--discarded", kept.split()[-1], "--cluster=own", "--members=n0",
                "--raise", *hosts.reach())
            until("it is ready again", lambda: pages.request("GET", "/readyz")[0] == 200)
            answer = Client(url).get("a")
            self.assertEqual(answer["kvs"][0]["value"], b64("1"))
            self.assertGreater(revision(answer), written)
