"""JSON calls and pages in each version of HTTP, and connections that several clients share."""

import contextlib
import json
import re
import socket
import subprocess
import unittest
from pathlib import Path

from grpc_client import DATA, Connection, encode
from hosts import FlotillaHosts, free_address, run, until
from json_client import Client, b64, prefix

UPGRADE = {"Connection": "Upgrade, HTTP2-Settings", "Upgrade": "h2c", "HTTP2-Settings": "AAMAAABk"}
JSON = {"content-type": "application/json"}
CURL = ["curl", "-sS", "--max-time", "60", "--http2-prior-knowledge"]
PUT = '{"key":"YQ=="}'


class HTTPTests(unittest.TestCase):
    def setUp(self):
        self.pages = Client(f"http://{free_address()}")
        flags = ["--metrics-listen", self.pages.address, "--buffer-max-bytes", str(16 << 20)]
        self.hosts = self.enterContext(FlotillaHosts(1, flags=flags))
        self.client, self.url, self.gateway = self.hosts.client(), self.hosts.urls[0], self.hosts.hosts[0][1]

    def connect(self, **options):
        return self.enterContext(contextlib.closing(Connection(self.url, **options)))

    def http2(self, path, *flags, body=None):
        upload = [] if body is None else ["--data-binary", "@-"]
        output = run(*CURL, "-w", "%{http_code}", *upload, *flags, self.url + path, text=body or "")
        return int(output[-3:]), output[:-3]

    def test_requests_that_offer_an_upgrade_are_all_answered(self):
        for client, request in [(self.client, ("POST", "/v3/kv/put", PUT)), (self.pages, ("GET", "/healthz"))]:
            self.assertEqual([client.request(*request, **UPGRADE)[0] for _ in range(3)], [200] * 3)
        self.assertEqual(run("curl", "--http2", "--max-time", 60, *[f"{self.url}/livez"] * 2), "ok\nok\n")

    def test_input_after_an_upgrade_is_not_stored(self):
        for client in (self.client, self.pages):
            with socket.create_connection(client.address.split(":"), 60) as raw:
                raw.sendall(b"GET /livez HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n")
                for _ in range(200):
                    raw.sendall(bytes(1 << 20))
                self.assertIn(b" 200 ", raw.recv(4096))
            status = Path(f"/proc/{self.gateway.process.pid}/status").read_text()
            self.assertLess(int(re.search(r"VmHWM:\s*(\d+)", status)[1]) << 10, 150 << 20)

    def test_health_checks_in_http_1_0_end_with_the_connection(self):
        for client in (self.client, self.pages):
            with socket.create_connection(client.address.split(":"), 60) as raw, raw.makefile("rb") as response:
                raw.sendall(b"HEAD /livez HTTP/1.0\r\n\r\n")
                self.assertRegex(response.read(), rb"(?s)^HTTP/1.1 200 .*\r\n\r\n$")

    def test_http_2_has_the_responses_of_http_1(self):
        put = json.dumps({"key": b64("a"), "value": b64("x" * 1_000_000)})
        self.assertEqual(self.http2("/v3/kv/put", "-HExpect: 100-continue", body=put)[0], 200)
        for path in ("/health", "/readyz?verbose", "/version", "/other", "/v3/kv/put"):
            self.assertEqual(self.http2(path), self.client.request("GET", path))
        for path, body in [("kv/range", PUT), ("kv/put", "{"), ("kv/put", ""), ("kv/put", " " * 9_000_000),
                           ("lease/keepalive", '{"ID":1}{"ID":2}')]:
            self.assertEqual(self.http2(f"/v3/{path}", body=body), self.client.request("POST", f"/v3/{path}", body))
        self.assertEqual(self.http2("/health", "--head")[0], 200)
        self.assertEqual(self.http2("/", "--request-target", "health")[0], 400)
        self.assertEqual(self.http2("/v3/kv/put", "-HOrigin: http://example.com", body=PUT)[0], 403)
        until("all memory is freed", lambda: self.client.metric("flotilla_etcd_buffer_bytes") == 0)

    def test_a_json_watch_in_http_2_ends_with_its_client_or_with_the_gateway(self):
        command = [*CURL, "-N", "-d", f'{{"create_request":{PUT}}}', f"{self.url}/v3/watch"]
        first, second = (self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE)) for _ in range(2))
        for watch in (first, second):
            self.assertIn(b"created", watch.stdout.readline())
        first.kill()
        until("one watch is left", lambda: self.client.metric("flotilla_etcd_watches") == 1)
        self.client.put("a")
        self.assertIn(b"events", second.stdout.readline())
        self.gateway.process.terminate()
        self.assertIn(b"server stopped", second.stdout.read())
        self.assertEqual(self.gateway.process.wait(60), 0)

    def test_unfinished_requests_are_bounded_and_leave_the_pages_available(self):
        connection = self.connect()
        for _ in range(4_200):
            connection.open("", JSON | {":path": "/v3/kv/put"})
        until("requests are refused", lambda: self.client.calls(8))
        self.assertEqual([self.http2(page)[0] for page in ("/health", "/metrics")], [200, 200])
        connection.close()
        until("all memory is freed", lambda: self.client.metric("flotilla_etcd_buffer_bytes") == 0)

    def test_frozen_watchers_are_ended_when_they_block_another_watch(self):
        for number in range(15):
            self.client.put(f"jobs/{number}", "x" * 100_000)
        proxies = [self.connect(stream_window=1_000) for _ in range(2)]
        healthy = [proxy.call("Watch/Watch", {1: encode({1: b"config"})}) for proxy in proxies]
        proxies[0].call("Watch/Watch", {1: encode({1: b"jobs/", 2: b"jobs0", 6: 1})})
        stream = proxies[1].open("", JSON | {":path": "/v3/watch"})
        proxies[1].frame(DATA, stream, json.dumps({"create_request": prefix("jobs/") | {"prev_kv": True}}).encode(), 1)
        until("all watches exist", lambda: self.client.metric("flotilla_etcd_watches") == 4)
        self.client.call("kv/deleterange", **prefix("jobs/"))
        until("both backlogs are full", lambda: self.client.metric("flotilla_etcd_buffer_bytes") > 3_000_000)
        self.client.put("config", "changed")
        for proxy, expected in zip(proxies, healthy, strict=True):
            self.assertEqual(next(each for each, message in proxy.messages if b"changed" in message), expected)
        self.assertEqual((self.client.calls(14), proxies[1].resets), (1, [stream]))
        until("the log has the reason", lambda: "block other watches" in self.gateway.output())
        until("the events are freed", lambda: self.client.metric("flotilla_etcd_buffer_bytes") < 100_000)
