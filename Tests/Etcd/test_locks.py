"""The lock and election services, beside the recipes of etcd's Go client."""

import contextlib
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from grpc_client import Connection, curl
from hosts import FlotillaHosts, until
from json_client import Client, Refused, b64, plain, prefix

LOCK = "v3lockpb.Lock/Lock"


class LockTests(unittest.TestCase):
    def setUp(self):
        self.pool = self.enterContext(ThreadPoolExecutor(8))
        self.hosts = self.enterContext(FlotillaHosts(1))
        self.client, self.url = self.hosts.client(), self.hosts.urls[0]
        for lease in range(1, 9):
            self.client.call("lease/grant", ID=lease, TTL=600)

    def claim(self, lease, path="lock/lock", url=None, **fields):
        return self.pool.submit(Client(url or self.url).call, path, name=b64("l"), lease=lease, **fields)

    def wait_for_keys(self, count):
        until(f"{count} keys", lambda: int(self.client.call("kv/range", **prefix("l/")).get("count", 0)) == count)

    def test_the_service_and_the_recipe_exclude_each_other(self):
        first = self.claim(1).result()
        recipe = self.hosts.start("recipe", "etcdctl", "--endpoints", self.url, "--dial-timeout=60s", "lock", "l")
        self.wait_for_keys(2)
        last = self.claim(2)
        self.wait_for_keys(3)
        self.assertEqual(recipe.output(), "")
        self.client.call("lock/unlock", key=first["key"])
        until("the recipe has it", lambda: recipe.output().startswith("l/"))
        self.assertFalse(last.done())
        recipe.process.terminate()
        self.assertEqual(plain(last.result()["key"]), "l/2")

    def test_clients_of_two_gateways_hold_a_lock_one_at_a_time(self):
        urls, held = [self.url, self.hosts.gateway()[0]], threading.Lock()

        def work(lease):
            client = Client(urls[lease % 2])
            for _ in range(20):
                key = client.call("lock/lock", name=b64("l"), lease=lease)["key"]
                self.assertTrue(held.acquire(blocking=False))
                client.put("work")
                held.release()
                client.call("lock/unlock", key=key)

        list(self.pool.map(work, range(1, 9)))

    def test_a_waiter_leaves_the_queue_however_it_ends(self):
        self.claim(1).result()
        self.assertEqual(curl(self.url, LOCK, {1: b"l", 2: 2}, "grpc-timeout: 200m")[0], 4)
        self.assertEqual(self.client.calls(4), 0, "waiting for a lock is no outage")
        # The deadline can pass before the key is written. The call keeps its memory until it has deleted the key.
        until("the call is over", lambda: self.client.metric("flotilla_etcd_buffer_bytes") == 0)
        self.wait_for_keys(1)
        expired = self.claim(3)
        self.wait_for_keys(2)
        self.client.call("lease/revoke", ID=3)
        self.assertRaisesRegex(Refused, "session is expired", expired.result)
        url, gateway = self.hosts.gateway()
        stopped = self.claim(4, url=url)
        self.wait_for_keys(2)
        gateway.process.terminate()
        self.assertRaisesRegex(Refused, "server stopped", stopped.result)
        self.wait_for_keys(1)
        with contextlib.closing(Connection(self.url)) as connection:
            connection.call(LOCK, {1: b"l", 2: 5})
            self.wait_for_keys(2)
            self.hosts.hosts[0][0].kill()
        self.hosts.revive(0)
        self.wait_for_keys(1)

    def test_a_gateway_that_stops_removes_its_waiters_although_the_node_is_slow(self):
        self.claim(1).result()
        (url, gateway), node = self.hosts.gateway(), self.hosts.hosts[0][0]
        waiter = self.claim(2, url=url)
        self.wait_for_keys(2)
        node.kill()
        gateway.process.terminate()
        self.assertRaisesRegex(Refused, "server stopped", waiter.result)
        self.assertRaises(subprocess.TimeoutExpired, gateway.process.wait, 1.5)
        node.start()
        self.wait_for_keys(1)

    def test_a_late_cancellation_leaves_the_key_to_the_repeated_call(self):
        first = self.claim(1).result()
        url, _ = self.hosts.gateway()
        with contextlib.closing(Connection(url)) as connection:
            connection.call(LOCK, {1: b"l", 2: 2})
            self.wait_for_keys(2)
            again = self.claim(2)
            until("it has the key", lambda: self.client.get("l/2")["kvs"][0]["version"] == "2")
        until("the first call is over", lambda: Client(url).metric("flotilla_etcd_buffer_bytes") == 0)
        self.client.call("lock/unlock", key=first["key"])
        self.assertEqual(plain(again.result()["key"]), "l/2")

    def test_an_observer_sees_each_leader_and_proclamation(self):
        leader = self.claim(1, "election/campaign", value=b64("a")).result()["leader"]
        seen = (plain(each["kv"]["value"]) for each in self.client.stream({"name": b64("l")}, path="election/observe"))
        self.assertEqual(next(seen), "a")
        second = self.claim(2, "election/campaign", value=b64("d"))
        self.wait_for_keys(2)
        for value in "bc":
            self.client.call("election/proclaim", leader=leader, value=b64(value))
        self.client.call("election/resign", leader=leader)
        self.client.call("election/resign", leader=second.result()["leader"])
        self.hosts.start("recipe", "etcdctl", "--endpoints", self.url, "--dial-timeout=60s", "elect", "l", "e")
        self.assertEqual([next(seen) for _ in range(4)], list("bcde"))
