"""Keep-alives and the leader's status must not wait behind data on a slow network."""

import contextlib
import json
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from hosts import FlotillaHosts
from json_client import Refused, b64

LEASE_SECONDS = 12


class SlowLinks:
    """TCP proxies that buffer little. Each connection has `speed` bytes per second in each direction."""

    def __init__(self, speed):
        self.speed, self.listeners = speed, []

    def close(self):
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def to(self, address):
        self.listeners.append(socket.create_server(("127.0.0.1", 0)))
        self.listeners[-1].setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        threading.Thread(target=self.accept, args=(self.listeners[-1], int(address.split(":")[1])), daemon=True).start()
        return f"127.0.0.1:{self.listeners[-1].getsockname()[1]}"

    def accept(self, listener, port):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(listener.accept()[0], port), daemon=True).start()

    def serve(self, near, port):
        with near, socket.socket() as far:
            far.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
            if far.connect_ex(("127.0.0.1", port)) == 0:
                threading.Thread(target=self.copy, args=(near, far), daemon=True).start()
                self.copy(far, near)

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(32 << 10):
                sink.sendall(data)
                time.sleep(len(data) / self.speed)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class BusyLeaseTests(unittest.TestCase):
    def start(self, count, speed):
        links = SlowLinks(speed)
        self.addCleanup(links.close)
        self.hosts = self.enterContext(FlotillaHosts(count, way=links.to))

    def start_distant_gateway(self, speed):
        """Starts one node, which a gateway reaches only through a slow link."""
        self.start(1, speed)
        command = self.hosts.hosts[0][0].command
        self.hosts.endpoints = command[command.index("--advertise") + 1]
        self.hosts.urls[0], self.hosts.hosts[0][1] = self.hosts.gateway()
        self.hosts.wait()

    def expect_renewals_beside(self, callers, path, fields, host=0, **headers):
        client, is_over, body = self.hosts.client(host), threading.Event(), json.dumps(fields)
        lease = client.call("lease/grant", TTL=LEASE_SECONDS)["ID"]
        ended = []

        def load():
            caller = self.hosts.client(host)
            with contextlib.suppress(OSError, Refused):
                while not is_over.is_set():
                    ended.append(caller.request("POST", f"/v3/{path}", body, **headers)[0])

        def renew():
            strict = {"Grpc-Metadata-hasleader": "true", "grpc-timeout": f"{LEASE_SECONDS // 3}S"}
            self.assertEqual(next(client.stream({"ID": lease}, path="lease/keepalive", **strict))["TTL"],
                             str(LEASE_SECONDS))
            self.assertEqual(client.request("GET", "/health")[0], 200)
            return time.monotonic() > end and 200 in ended

        with ThreadPoolExecutor(callers) as pool:
            try:
                end = time.monotonic() + LEASE_SECONDS / 2
                for _ in range(callers):
                    pool.submit(load)
                while not renew():
                    is_over.wait(0.3)
            finally:
                is_over.set()
                self.hosts.hosts[host][1].kill()
        self.assertNotIn("no leader", self.hosts.hosts[host][1].output())

    def test_large_reads(self):
        self.start_distant_gateway(3_000_000)
        self.hosts.client().put("big", "v" * 500_000)
        self.expect_renewals_beside(48, "kv/range", {"key": b64("big")})

    def test_small_writes_with_large_replies(self):
        self.start_distant_gateway(10_000_000)
        self.hosts.client().put("big", "v" * 1_000_000)
        conflict = {"compare": [{"key": b64("big"), "target": "MOD", "mod_revision": 1}],
                    "success": [{"request_put": {"key": b64("big")}}],
                    "failure": [{"request_range": {"key": b64("big")}}]}
        self.expect_renewals_beside(200, "kv/txn", conflict)

    def test_writes_whose_callers_give_up(self):
        self.start(3, 1_500_000)
        leader = self.hosts.leader()
        self.expect_renewals_beside(
            100, "kv/put", {"key": b64("key"), "value": b64("v" * 100_000)}, leader, **{"grpc-timeout": "1S"})
