"""Damaged frames, protobuf and JSON, for FLOTILLA_TEST_SECONDS (8). The rounds' seeds begin at FLOTILLA_TEST_SEED."""

import contextlib
import itertools
import json
import os
import random
import re
import socket
import struct
import time
import unittest
from pathlib import Path

from grpc_client import DATA, Connection, encode, framed
from hosts import FlotillaHosts, until
from test_comparison import Requests

MEMORY = 256 << 20
METHODS = """KV/Range KV/Put KV/Txn KV/Txn KV/DeleteRange KV/Compact Watch/Watch Lease/LeaseGrant
    Lease/LeaseRevoke Lease/LeaseKeepAlive Lease/LeaseTimeToLive Cluster/MemberList Maintenance/Alarm Auth/Authenticate
    v3lockpb.Lock/Lock v3lockpb.Lock/Unlock v3electionpb.Election/Campaign v3electionpb.Election/Observe
    v3electionpb.Election/Proclaim v3electionpb.Election/Resign grpc.health.v1.Health/Watch No/Such""".split()
PATHS = ["watch", "lock/lock", "election/campaign", "election/observe", "election/resign", "maintenance/alarm"]
NUMBERS = [0, 1, 2, 3, 127, 2**31, 2**60, 2**63 - 1, 2**63, 2**64 - 1]
WORDS = [*rb"""{ } [ ] " \\ \ , : {}, [], null true - 1e999 -0 1.5 9223372036854775807 -9223372036854775808 = \u \u00
    \u003d \u0022 \ud800 \n "key": "x":0, "success":[ {"request_txn":""".split(), b"\0", b"\xff", b"\x12\0", b"\x0b"]


class Damage(random.Random):
    def spoil(self, data):
        for _ in range(self.choice([0, 1, 1, 2, 5])):
            at, word = self.randint(0, len(data)), self.choice([*WORDS, b"", self.randbytes(2), data[:20]])
            count = self.choices([1, 40, 90_000 // (len(word) or 1), 1_400_000 // (len(word) or 1)], [900, 90, 9, 1])[0]
            data = data[:at] + word * count + data[at + self.choice([0, 0, 1, 4]):]
        return data

    def message(self, depth=0):
        kinds = [lambda: self.choice(NUMBERS), lambda: self.choice([b"", b"a", b"b", b"\0", b"\xff"])]
        kinds += [lambda: self.message(depth + 1)] * (depth < 4)
        return b"".join(encode({self.choice([1, 1, 2, 2, 3, 4, self.randint(1, 13)]): self.choice(kinds)()})
                        for _ in range(self.randrange(5)))

    def number(self, match):
        return match[0] if self.random() < 0.9 else str(self.choice(NUMBERS) * self.choice([1, -1]))

    def web_headers(self):
        path = self.choice(["", "/", "/health?", "/readyz", *(f"/v3/{each}" for each in PATHS)])
        path += "".join(self.choices("/?#%&=: a\0", k=self.choice([0, 0, 4])))
        return {"content-type": "", ":method": self.choice(["GET", "HEAD", "POST", "POST", ""]), ":path": path}

    def timeout(self):
        return self.choice(["1n", "2m", "0S", "99999999H", "4294967295S", "-1S", "m", ""] + ["1S"] * 8)


class FuzzTests(unittest.TestCase):
    def test_nothing_crashes_hangs_or_takes_unbounded_memory(self):
        with FlotillaHosts(1, flags=["--memory-max-bytes", str(MEMORY)]) as hosts:
            client, first = hosts.client(), int(os.environ.get("FLOTILLA_TEST_SEED", 1))
            end = time.monotonic() + int(os.environ.get("FLOTILLA_TEST_SECONDS", 8))
            for seed in itertools.takewhile(lambda _: time.monotonic() < end, itertools.count(first)):
                try:
                    self.send_grpc(Damage(seed), hosts.urls[0])
                    self.send_json(Damage(seed), Requests(seed), client)
                    client.call("kv/deleterange", key="AA==", range_end="AA==")
                    self.assertEqual(client.calls(13), 0, "bad input is no internal error")
                except Exception as error:
                    error.add_note(f"seed {seed}")
                    raise
            until("all is freed", lambda: client.metric("flotilla_etcd_buffer_bytes") == 0)
            until("all connections are gone", lambda: client.metric("flotilla_etcd_connections") == 1)
            status = Path(f"/proc/{hosts.hosts[0][1].process.pid}/status").read_text()
            peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) << 10
            self.assertLess(peak, MEMORY)
            self.assertTrue(client.calls(0) and client.calls(3))
            print(f"seeds {first} to {seed}: {sum(map(client.calls, range(17))):.0f} calls, at most {peak >> 20} MiB")

    def send_grpc(self, damage, url):
        with contextlib.closing(Connection(url)) as connection:
            # The gateway's first window for the connection is enough for this.
            room = 4 << 20
            self.expect_answer(connection)
            for _ in range(40):
                headers = {"grpc-timeout": damage.timeout()} | (damage.web_headers() if damage.random() < 0.2 else {})
                stream = connection.open(damage.choice(METHODS), headers)
                body = b"".join(framed(damage.spoil(damage.message())) for _ in range(damage.choice([0, 1, 1, 1, 3])))
                body = (damage.spoil(body) if damage.random() < 0.2 else body)[:room]
                room -= len(body)
                step = damage.choice([1, 3, 16_384]) if len(body) < 50 else 16_384
                for start in range(0, len(body), step):
                    connection.frame(DATA, stream, body[start:start + step])
                if damage.random() < 0.9:
                    connection.frame(DATA, stream, b"", flags=1)
                if damage.random() < 0.2:
                    connection.cancel(stream)
            # Bad calls must not end the connection. Bad frames may.
            self.expect_answer(connection)
            with contextlib.suppress(ConnectionError):
                for _ in range(5):
                    payload = damage.choice([damage.randbytes(damage.randrange(12)), bytes(4), bytes(8), struct.pack(
                        ">HI", damage.randrange(8), damage.choice([0, 1, 2**14, 2**31 - 1, 2**32 - 1]))])
                    stream = damage.choice([0, damage.randint(0, connection.last_stream + 2)])
                    connection.frame(damage.randrange(13), stream, payload, flags=damage.choice([0, 0, 1, 4, 5, 8, 45]))

    def expect_answer(self, connection):
        self.assertIn(connection.call("Auth/AuthStatus", {}), (stream for stream, _ in connection.messages))

    def send_json(self, damage, requests, client):
        for _ in range(20):
            path, fields = requests.next()
            if damage.random() < 0.1:
                inner = fields | {"filters": [0, 1], "start_revision": 0, "watch_id": 0, "rev": 1}
                path, fields = damage.choice(PATHS), {"create_request": inner, "leader": inner, "lease": 1, "alarm": 1}
            timeout = {"Grpc-Timeout": "5m"} if path in PATHS else {}
            body = damage.spoil(re.sub(r"(?<= )\d+", damage.number, json.dumps(fields)).encode())
            client.connection.request("POST", f"/v3/{path}", body, timeout)
            for line in client.connection.getresponse().read().splitlines():
                self.assertIsInstance(json.loads(line), dict)
        with socket.create_connection(client.address.split(":"), 60) as raw, contextlib.suppress(ConnectionError):
            raw.sendall(damage.spoil(damage.choice([
                b"GET /health?exclude=%41&serializable=true HTTP/1.1\r\n\r\n",
                b"POST /v3/cluster/member/list HTTP/1.1\r\nHost: [::1]:2\r\nTransfer-Encoding: chunked\r\n\r\n"
                b"2\r\n{}\r\n0\r\n\r\n"])))
