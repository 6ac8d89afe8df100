"""The same random requests go to etcd and to a gateway, and all fields of the answers must be equal.

FLOTILLA_TEST_REQUESTS (3000) and FLOTILLA_TEST_SEED (1) choose them.
They leave out what docs/reference/etcd-compatibility.md lists as different.
"""

import collections
import json
import os
import random
import unittest

from hosts import EtcdHosts, FlotillaHosts
from json_client import b64, revision

# Go sorts so few keys by insertion, so equal ones stay in order.
KEYS = ["\0", "a", "a\0", "a/b", "b", "\xff"]
EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}


class Requests(random.Random):
    now = 1

    def some(self, chance, **fields):
        return {name: value for name, value in fields.items() if self.random() < chance}

    def key(self):
        return self.some(0.99, key=b64(self.choice(KEYS)))

    def span(self):
        return self.key() | self.some(0.5, range_end=b64(self.choice([*KEYS, "\0", "c"])))

    def revision(self):
        return self.choice([-2, 1, *[max(0, self.now + 1 - int(self.expovariate(0.2)))] * 10])

    def lease(self):
        return self.choice([-1, 1, 2, 2**63 - 1])

    def value(self):
        return b64(self.choice(["", "x", "y", "\xff\0"]))

    def range(self):
        fields = self.span() | self.some(
            0.2, limit=self.randint(-1, 3), revision=self.revision(), keys_only=True, serializable=True,
            sort_order=self.choice([1, "DESCEND"]), sort_target=self.randrange(5))
        bounds = {f"{end}_{kind}_revision": self.revision() for end in ("min", "max") for kind in ("mod", "create")}
        if "limit" in fields and "sort_order" not in fields:
            fields.pop("sort_target", None)
        return fields | self.some(0.07, countOnly=True, unknown=[1], **bounds)

    def put(self):
        return (self.key() | self.some(0.7, value=self.value()) | self.some(0.2, lease=self.lease(), prev_kv=True)
                | self.some(0.08, ignore_value=True, ignore_lease=True))

    def delete_range(self):
        return self.span() | self.some(0.5, prev_kv=True)

    def compare(self):
        operands = [{"version": self.randrange(3)}, {"create_revision": self.revision()},
                    {"mod_revision": str(self.revision())}, {"value": self.value()}, {"lease": self.lease()}]
        target = self.randrange(5)
        return self.span() | {"target": target, "result": self.randrange(4)} | self.choice(
            [operands[target]] * 10 + operands)

    def operation(self, depth):
        kind = self.choice(["range", "range", "put", "put", "delete_range"] + ["txn"] * (depth < 3))
        return self.some(0.995, **{f"request_{kind}": self.txn(depth + 1) if kind == "txn" else getattr(self, kind)()})

    def txn(self, depth=0):
        compares = [self.compare() for _ in range(self.randrange(3))]
        fields = {"compare": compares[:1] * self.randint(125, 129) if self.random() < 0.02 else compares}
        for branch in ("success", "failure"):
            fields[branch] = [self.operation(depth) for _ in range(self.randrange(4))]
        # etcd panics if a put keeps the value of a key that the same transaction has deleted.
        return self.txn(depth) if "ignore_" in str(fields) and "delete_range" in str(fields) else fields

    def next(self):
        path, make = self.choice(
            [("kv/range", self.range), ("kv/put", self.put), ("kv/txn", self.txn)] * 10
            + [("kv/deleterange", self.delete_range)] * 2
            + [("lease/grant", lambda: {"ID": self.lease(), "TTL": self.choice([9_000, 9 * 10**9 + 1, 10**6])})] * 3
            + [(f"lease/{name}", lambda: {"ID": self.lease()}) for name in ("revoke", "keepalive")]
            + [("lease/timetolive", lambda: {"ID": self.lease(), "keys": True}), ("lease/leases", dict)])
        return path, make()


def comparable(value):
    """Without what names a server, depends on the time, or has no order."""
    if isinstance(value, list):
        return list(map(comparable, value))
    if not isinstance(value, dict):
        return value
    hidden = ["cluster_id", "member_id", "raft_term"] + ["TTL"] * ("grantedTTL" in value)
    return {name: "some" if name in hidden else sorted(inner, key=str) if name in ("keys", "leases")
            else comparable(inner) for name, inner in value.items()}


def events(watch, last):
    found = []
    while not found or int(found[-1]["kv"]["mod_revision"]) < last:
        found += next(watch)["events"]
    return found


class ComparisonTests(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.clients = [self.enterContext(kind(1)).client() for kind in (EtcdHosts, FlotillaHosts)]

    def same(self, path, fields):
        answers = [client.request("POST", f"/v3/{path}", json.dumps(fields)) for client in self.clients]
        theirs, ours = [(status, comparable(json.loads(text))) for status, text in answers]
        self.assertEqual(theirs, ours, f"{path} {json.dumps(fields)}")
        return ours[1]

    def test_random_requests_have_equal_answers_and_events(self):
        requests = Requests(int(os.environ.get("FLOTILLA_TEST_SEED", 1)))
        outcomes = collections.Counter()
        for _ in range(int(os.environ.get("FLOTILLA_TEST_REQUESTS", 3_000)) // 250):
            fields = EVERYTHING | requests.some(0.5, prev_kv=True, filters=["NODELETE"])
            first, watches = requests.now + 1, [client.watch(**fields) for client in self.clients]
            for _ in range(250):
                answer = self.same(*requests.next())
                outcomes[answer.get("error", "success")] += 1
                requests.now = revision(answer) if "header" in answer else requests.now
            requests.now = revision(self.same("kv/put", {"key": b64("a")}))
            expected = events(watches[0], requests.now)
            for watch in (watches[1], self.clients[1].watch(start_revision=first, **fields)):
                self.assertEqual(expected, events(watch, requests.now))
            for _ in range(2):
                self.same("kv/compaction", {"revision": requests.revision(), "physical": True})
        print(dict(outcomes))
        self.assertGreaterEqual(len(outcomes), 12)

    def test_a_key_that_changes_twice_in_one_revision(self):
        put, delete = {"request_put": {"key": b64("a")}}, {"request_delete_range": EVERYTHING}
        watches = [client.watch(prev_kv=True, **EVERYTHING) for client in self.clients]
        for operations in ([put], [delete, put], [put, delete], [put, delete], [put], [delete, put, delete]):
            last = revision(self.same("kv/txn", {"success": operations}))
        self.assertEqual(*[events(watch, last) for watch in watches])

    def test_negative_revisions_before_and_after_the_first_compaction(self):
        put = {"request_put": {"key": b64("a")}}
        for _ in range(2):
            now = revision(self.same("kv/txn", {"success": [put]}))
            for fields in ({"revision": -1}, {"revision": -1, "serializable": True}, {"revision": -2}):
                read = {"request_range": EVERYTHING | fields}
                self.same("kv/range", EVERYTHING | fields)
                for operations in ([read], [put, read], [{"request_txn": {"success": [read]}}]):
                    for branch in ("success", "failure"):
                        self.same("kv/txn", {branch: operations})
            self.same("kv/compaction", {"revision": now, "physical": True})

    def test_short_leases_and_calls_without_state(self):
        for seconds in (-5, 0, 1, 3):
            self.same("lease/grant", {"ID": 10 + seconds, "TTL": seconds})
        for path in ("maintenance/defragment", "auth/authenticate", *["kv/compaction"] * 2):
            self.same(path, {})
        for size in (1_572_000, 1_573_000, 2_100_000):
            self.same("kv/put", {"key": b64("a"), "value": b64("x" * size)})

    def test_all_spellings_of_json_mean_the_same(self):
        self.same("lease/grant", {"ID": 1_000, "TTL": 600})
        spellings = [r'"value":"+/8\u003d"', r'"value":"\u002b\/8="', r'"value":"+/\r\n8=\n"', r'"value":"\n"',
                     r'"v\u0061lue":"YQ=="', '"value":null', '"value":""', '"lease":"1000"', '"lease":1000',
                     '"lease":null', '"prevKv":true', '"prev_kv":null', r'"x":{"\ud83d\ude00":[1e9,null,"\u0000"]}',
                     '\r\n\t"value" : "Yg==" ', '"value":"YQ==","value":"Yw=="']
        for spelling in spellings:
            answers = [client.request("POST", "/v3/kv/put", f'{{"key":"YQ==",{spelling}}}') for client in self.clients]
            self.assertEqual([status for status, _ in answers], [200, 200], (spelling, answers))
            self.same("kv/range", {"key": b64("a")})

    def test_locks_and_elections_have_the_same_keys_and_errors(self):
        name = {"name": b64("a")}
        for lease in (255, -255):
            self.same("lease/grant", {"ID": lease, "TTL": 600})
            self.same("lock/unlock", self.same("lock/lock", name | {"lease": lease}))
            self.same("election/leader", name)
            leader = {"leader": self.same("election/campaign", name | {"lease": lease, "value": b64("1")})["leader"]}
            for call in ("proclaim", "resign") * 2:
                self.same(f"election/{call}", leader | {"value": b64("2")})
                self.same("election/leader", name)
        self.same("election/resign", {})

    def test_watches_are_numbered_refused_and_compacted_alike(self):
        for _ in range(3):
            self.same("kv/put", {"key": b64("a")})
        self.same("kv/compaction", {"revision": 3, "physical": True})
        key = {"key": b64("a")}
        creations = [key | {"watch_id": 1}, key, {}, key | {"watch_id": 1}, key | {"range_end": b64("a")}]
        cancels = [{"cancel_request": {"watch_id": number}} for number in (9, 0)]
        for requests, count in [
            ([{"create_request": each} for each in creations] + cancels + [{"create_request": key}], 7),
            ([{"create_request": key | {"start_revision": 2}}], 2),
            ([{"create_request": key | {"start_revision": 3, "prev_kv": True}}], 2),
            ([{"create_request": key}, {"progress_request": {}}], 2),
        ]:
            streams = [client.stream(*requests) for client in self.clients]
            self.assertEqual(*[[comparable(next(stream)) for _ in range(count)] for stream in streams])
