"""Deadlines, cancellation, full sockets and stops."""

import contextlib
import itertools
import re
import subprocess
import unittest
from pathlib import Path

from grpc_client import DATA, PING, Connection, curl, encode, framed
from hosts import ROOT, FlotillaHosts, run, until
from json_client import Refused, b64


class TransportTests(unittest.TestCase):
    def setUp(self):
        self.hosts = self.enterContext(FlotillaHosts(1))
        self.client, self.url, (self.node, self.gateway) = self.hosts.client(), self.hosts.urls[0], self.hosts.hosts[0]
        self.connection = self.enterContext(contextlib.closing(Connection(self.url)))

    def answered(self, calls):
        """Makes calls, and waits until the gateway has their answers."""
        before, streams = self.client.calls(0), calls()
        until("they are answered", lambda: self.client.calls(0) >= before + len(streams))
        return streams

    def fill_socket(self):
        for number in range(24):
            self.assertEqual(curl(self.url, "KV/Put", {1: b"big%d" % number, 2: bytes(1_000_000)})[0], 0)
        return self.answered(lambda: [self.connection.call("KV/Range", {1: b"big", 2: b"bih"})])

    def test_many_calls_wait_behind_a_full_socket_and_some_are_cancelled(self):
        connection, listing = self.connection, self.fill_socket()
        reads = self.answered(lambda: [connection.call("KV/Range", {1: b"a"}) for _ in range(12_000)])
        for stream in reads[::2]:
            connection.cancel(stream)
        expected = listing + reads[1::2] + self.answered(lambda: [connection.call("KV/Put", {1: b"a"})])
        self.assertEqual(sorted(each for each, _ in itertools.islice(connection.messages, len(expected))), expected)
        self.assertEqual(connection.goodbyes, [])

    def test_a_stop_answers_all_calls_also_those_that_cross_its_goodbye(self):
        listing, watch = self.fill_socket(), self.client.watch(key=b64("unused"))
        idle = self.enterContext(contextlib.closing(Connection(self.url)))
        self.assertEqual(idle.call("KV/Put", {1: b"a"}), next(idle.messages)[0])
        self.connection.open("Watch/Watch")
        self.gateway.process.terminate()
        # The gateway tells its connections of the stop one after the other, and then ends the watches.
        self.assertRaisesRegex(Refused, "server stopped", next, watch)
        self.client.put("crossing")
        self.assertIsNone(self.client.connection.sock, "the answer says that the connection ends")
        self.assertRaises(subprocess.TimeoutExpired, self.gateway.process.wait, 1.5)
        for connection, running in [(idle, []), (self.connection, listing)]:
            crossing = connection.call("KV/Put", {1: b"a"})
            self.assertEqual(sorted(stream for stream, _ in connection.messages), [*running, crossing])
            self.assertEqual(connection.goodbyes, [(2**31 - 1, 0), (crossing, 0)])
        self.assertEqual(self.gateway.process.wait(60), 0)
        self.assertNotIn("has not taken", self.gateway.output())

    def test_calls_end_at_their_deadlines_and_the_alert_counts_them(self):
        self.node.suspend()
        self.assertEqual(curl(self.url, "KV/Put", {1: b"a"}, "grpc-timeout: 100m"), (4, "context deadline exceeded"))
        self.assertEqual(curl(self.url, "KV/Put", {1: b"a"}, "grpc-timeout: soon")[0], 3)
        status, body = self.client.request("POST", "/v3/kv/put", '{"key":"YQ=="}', **{"Grpc-Timeout": "9m"})
        self.assertEqual(status, 504, body + Path(f"/proc/{self.node.process.pid}/status").read_text()[:100])
        run("etcdctl", "--endpoints", self.url, "--command-timeout=3s", "put", "a", "b", status=1)
        run("curl", "--max-time", 3, "-d", '{"key":"YQ=="}', f"{self.url}/v3/kv/put", status=28)
        rules = (ROOT / "ops/prometheus/flotilla.rules.yml").read_text()
        codes = re.search(r'flotilla_etcd_calls_total{code=~"(.*?)"', rules)[1].split("|")
        until("all four count", lambda: sum(map(self.client.calls, codes)) == 4)

    def test_a_long_body_is_refused_to_a_client_that_sends_it_all(self):
        for path, status in [("/v3/kv/put", 429), ("/other", 404)]:
            self.assertEqual(self.hosts.client().request("POST", path, " " * 48_000_000, Connection="close")[0], status)

    def test_a_refused_client_is_told_to_stop_sending(self):
        self.assertEqual(curl(self.url, "KV/Put", {1: bytes(1_700_000)}), (3, "etcdserver: request is too large"))
        stream = self.connection.open("KV/Put")
        for part in (framed(bytes(6 << 20))[:100], bytes(100)):
            self.connection.frame(DATA, stream, part)
        self.assertEqual(self.connection.call("KV/Put", {1: b"a"}), next(self.connection.messages)[0])
        self.assertEqual(self.connection.resets, [stream])

    def test_a_client_that_pings_and_never_reads_is_disconnected(self):
        with self.assertRaises(ConnectionError):
            for _ in range(1_000):
                self.connection.socket.sendall((bytes([0, 0, 8, PING]) + bytes(13)) * 10_000)
        until("the reason", lambda: "reads nothing" in self.gateway.output())

    def test_the_log_says_why_a_connection_was_closed(self):
        self.connection.frame(DATA, 99, framed(encode({})))
        self.assertEqual(list(self.connection.messages), [])
        self.assertEqual(self.client.request("POST", "/v3/kv/put", **{"Content-Length": "x"})[0], 400)
        run("curl", self.url.replace("http", "https"), status=35)
        reasons = ["stream 99", "content-length", "TLS on a plain port"]
        until("all reasons", lambda: all(re.search(f"has ended: .*{each}", self.gateway.output()) for each in reasons))
