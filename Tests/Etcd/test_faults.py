"""Clients at three gateways, while hosts fail. FLOTILLA_TEST_FAULTS (3) is the number of faults."""

import contextlib
import itertools
import os
import random
import signal
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException

from grpc_client import curl
from hosts import FlotillaHosts, until
from json_client import Client, Refused, b64, plain, prefix, revision


def counters(value):
    return [{"request_put": {"key": b64(key), "value": b64(str(value))}} for key in ("n/a", "n/b")]


def wait_for_members(hosts):
    """Waits until each node has a voter that has applied all committed entries."""
    until("three voters", lambda: hosts.flotilla("member", "list", "--cluster", "etcd").count("\tvoter") == 3)
    for name in hosts.nodes:
        hosts.flotilla("node", "can-stop", name, "--wait")


class Counting:
    """Two keys count together by compare-and-set. Each value is its own revision, so each read can be checked."""

    def __init__(self, hosts):
        self.hosts, self.is_over, self.acknowledged, self.known = hosts, threading.Event(), [], [2]
        self.watched = [1, 1]
        hosts.client().call("kv/txn", success=counters(2))

    def roam(self, work, *arguments):
        while not self.is_over.is_set():
            with contextlib.suppress(OSError, HTTPException, Refused):
                work(Client(random.choice(self.hosts.urls), timeout=2), *arguments)

    def count(self, client):
        floor = max(self.known[-8:])
        answer = client.call("kv/range", **prefix("n/"))
        now = revision(answer)
        assert now >= floor and [plain(pair["value"]) for pair in answer["kvs"]] == [str(now)] * 2, (floor, answer)
        self.known.append(now)
        answer = client.call(
            "kv/txn", compare=[{"key": b64("n/a"), "target": "MOD", "mod_revision": now}], success=counters(now + 1))
        if answer.get("succeeded"):
            self.acknowledged.append(now + 1)
            self.known.append(now + 1)
        assert revision(client.get("n/a", serializable=True)) >= revision(answer) > now

    def watch(self, client, number):
        request = prefix("n/") | {"start_revision": self.watched[number] + 1, "prev_kv": True, "progress_notify": True}
        for message in itertools.islice(client.stream({"create_request": request}, {"progress_request": {}}), 1, 30):
            seen = [int(plain(event["kv"]["value"])) for event in message.get("events", [])]
            assert seen == sorted([*range(self.watched[number] + 1, revision(message) + 1)] * 2), message
            assert revision(message) >= self.watched[number], message
            self.watched[number] = revision(message)


class FaultTests(unittest.TestCase):
    def test_reads_are_never_stale_and_watches_miss_nothing(self):
        """Also etcd-io/etcd 15271 and 20418: a watch that goes back in time, and a stale read after a pause."""
        with FlotillaHosts(flags=["--progress-interval-seconds", "0.1"]) as hosts, ThreadPoolExecutor(5) as pool:
            # The store serves as soon as two of its members run.
            wait_for_members(hosts)
            load = Counting(hosts)
            work = [pool.submit(load.roam, load.count) for _ in range(3)]
            work += [pool.submit(load.roam, load.watch, number) for number in range(2)]

            def goes_on():
                goal = load.known[-1] + 10
                until("clients go on", lambda: min(load.watched) > goal or any(each.done() for each in work))

            try:
                for fault in range(int(os.environ.get("FLOTILLA_TEST_FAULTS", 3))):
                    host = hosts.leader() if fault % 2 == 0 else random.randrange(3)
                    node = hosts.hosts[host][0]
                    if fault % 3 == 0:
                        hosts.kill(host)
                    elif fault % 3 == 1:
                        node.kill()
                    else:
                        node.suspend()
                    goes_on()
                    node.process.send_signal(signal.SIGCONT)
                    hosts.revive(host)
                    goes_on()
            finally:
                load.is_over.set()
            for each in work:
                each.result()
            self.assertEqual(len(load.acknowledged), len(set(load.acknowledged)))

    def test_all_hosts_keep_the_revision_of_a_compaction_and_refuse_alike(self):
        """etcd-io/etcd 17780 and 18667."""
        with FlotillaHosts() as hosts:
            client = hosts.client()
            client.put("a")
            client.call("kv/compaction", revision=revision(client.call("kv/deleterange", key=b64("a"))))
            with self.assertRaisesRegex(Refused, "compacted"):
                client.call("kv/txn", success=[*counters(0), {"request_range": {"key": b64("a"), "revision": 1}}])
            for step, host in itertools.product((hosts.kill, hosts.revive), range(3)):
                step(host)
            hosts.wait()
            self.assertEqual([revision(hosts.client(host).get("a", serializable=True)) for host in range(3)], [3] * 3)

    def test_streams_end_with_their_gateway_or_on_request_without_a_leader(self):
        with FlotillaHosts() as hosts:
            client = hosts.client()
            until("three members", lambda: len(client.call("cluster/member/list")["members"]) == 3)
            watch = hosts.client(2).watch(key=b64("a"))
            hosts.hosts[2][1].process.terminate()
            self.assertRaisesRegex(Refused, "server stopped", next, watch)
            self.assertEqual(hosts.hosts[2][1].process.wait(30), 0)
            until("two members", lambda: len(client.call("cluster/member/list")["members"]) == 2)
            patient = client.watch(key=b64("a"))
            strict = client.stream({"create_request": {"key": b64("a")}}, **{"Grpc-Metadata-hasleader": "true"})
            next(strict)
            # n0 serves serializable reads alone only if it has applied all that its gateway has seen.
            wait_for_members(hosts)
            hosts.kill(1)
            hosts.kill(2)
            self.assertRaisesRegex(Refused, "no leader", next, strict)
            self.assertEqual(client.request("GET", "/health"), (503, '{"health":"false","reason":"RAFT NO LEADER"}'))
            pages = ["/readyz", "/readyz?exclude=linearizable_read", "/livez", "/health?serializable=true"]
            self.assertEqual([client.request("GET", page)[0] for page in pages], [503, 200, 200, 200])
            # A call that waited for a leader would pass its deadline.
            self.assertEqual(curl(hosts.urls[0], "KV/Put", {1: b"a"}, "hasleader: true", "grpc-timeout: 900m"),
                             (14, "etcdserver: no leader"))
            self.assertRaisesRegex(Refused, "no leader|timed out", client.get, "a")
            self.assertEqual(revision(client.get("a", serializable=True)), 1)
            self.assertEqual(client.call("maintenance/status")["errors"], ["etcdserver: no leader"])
            hosts.revive(1)
            until("a put succeeds", lambda: client.put("a"))
            until("also with hasleader", lambda: curl(hosts.urls[0], "KV/Put", {1: b"b"}, "hasleader: true")[0] == 0)
            self.assertEqual(next(patient)["events"][0]["kv"]["mod_revision"], "2")
