"""The gateway behind HAProxy, and a reader that pauses for longer than TCP's timeouts."""

import time
import unittest

from hosts import FlotillaHosts, free_address, run, until
from json_client import Client, b64
from test_comparison import events

HAPROXY = """
global
    maxconn 100
defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
listen etcd
    bind {address}
    option httpchk GET /health
    server gateway {gateway} ssl ca-file {files}/ca.crt crt {files}/both.pem alpn h2,http/1.1 check
"""


class ProxyTests(unittest.TestCase):
    def test_haproxy_forwards_grpc_and_json_with_both_protocols_offered(self):
        with FlotillaHosts(1, clients=["a"]) as hosts:
            address, files, settings = free_address(), hosts.certificate("a"), hosts.folder / "haproxy.cfg"
            (files / "both.pem").write_text(run("cat", files / "tls.crt", files / "tls.key"))
            settings.write_text(HAPROXY.format(address=address, gateway=hosts.client().address, files=files))
            hosts.start("haproxy", "haproxy", "-f", settings)
            client = Client(f"http://{address}")
            until("the proxy serves", lambda: client.request("GET", "/health")[0] == 200)
            watch = client.watch(key=b64("a"))
            self.assertEqual(run("etcdctl", "--endpoints", address, "put", "a", "b"), "OK\n")
            self.assertEqual(next(watch)["events"][0]["kv"], client.get("a")["kvs"][0])

    def test_a_reader_that_pauses_keeps_its_connection(self):
        with FlotillaHosts(1) as hosts:
            client = hosts.client()
            watch = client.watch(key=b64("a"))
            revisions = [client.put("a", "x" * 100_000) for _ in range(100)]
            # The pause is the input of this test. The kernel's timers cannot be simulated.
            time.sleep(75)
            self.assertEqual([int(event["kv"]["mod_revision"]) for event in events(watch, revisions[-1])], revisions)
