"""Long answers, streams, and what differs from etcd, on one host."""

import contextlib
import re
import struct
import unittest
from concurrent.futures import ThreadPoolExecutor

from grpc_client import PING, WINDOW, Connection, decode, encode
from hosts import ROOT, FlotillaHosts, run, until
from json_client import Client, Refused, b64, plain, prefix, revision


class CallTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.hosts = cls.enterClassContext(FlotillaHosts(1, flags=["--progress-interval-seconds", "0.1"]))
        cls.client = cls.hosts.client()

    def connect(self, **options):
        return self.enterContext(contextlib.closing(Connection(self.hosts.urls[0], **options)))

    def test_ranges_and_revisions_longer_than_a_page(self):
        keys = [f"long/{number:05}" for number in range(12_000)]
        for start in range(0, len(keys), 120):
            last = revision(self.client.call(
                "kv/txn", success=[{"request_put": {"key": b64(key)}} for key in keys[start:start + 120]]))
        watch = self.client.watch(**prefix("long/"))
        self.client.call("kv/deleterange", **prefix("long/"))
        self.assertEqual([plain(event["kv"]["key"]) for event in next(watch)["events"]], keys)
        for fields, expected in [({"limit": 12_000}, keys), ({"limit": 10_001}, keys[:10_001]),
                                 ({"limit": 2, "sort_order": "DESCEND"}, keys[:-3:-1])]:
            request = prefix("long/") | fields | {"revision": last}
            inner = self.client.call("kv/txn", success=[{"request_range": request}])["responses"][0]["response_range"]
            for answer in (self.client.call("kv/range", **request), inner):
                self.assertEqual([plain(pair["key"]) for pair in answer["kvs"]], expected)
                self.assertEqual((answer["count"], "more" in answer), ("12000", expected != keys))

    def test_the_count_of_a_cut_range_is_of_its_revision(self):
        writer, first = self.hosts.client(), self.client.put("growing/")
        with ThreadPoolExecutor(1) as pool:
            puts = [pool.submit(writer.put, f"growing/{number}") for number in range(500)]
            answers = [self.client.call("kv/range", **prefix("growing/"), limit=1) for _ in puts]
        made = [first, *(put.result() for put in puts)]
        for answer in answers:
            self.assertEqual(int(answer["count"]), sum(each <= revision(answer) for each in made))

    def test_progress_follows_all_earlier_events(self):
        """etcd-io/etcd 15220."""
        made = [self.client.put("progress", "x" * 300_000) for _ in range(8)]
        watch = {"create_request": {"key": b64("progress"), "start_revision": made[0], "progress_notify": True}}
        stream, seen = self.client.stream(watch, {"progress_request": {}}), []
        next(stream)
        while "events" in (message := next(stream)):
            seen += [int(event["kv"]["mod_revision"]) for event in message["events"]]
        self.assertEqual((seen, revision(message), message["watch_id"]), (made, made[-1], "-1"))
        other = self.client.put("other")
        until("a notice has the new revision", lambda: revision(next(stream)) == other)

    def test_a_watch_of_the_future_gets_nothing_earlier(self):
        """etcd-io/etcd 20221."""
        start = self.client.put("future") + 3
        watches = [{"key": b64("future"), "start_revision": start, "watch_id": 1}, {"key": b64("now"), "watch_id": 2}]
        stream = self.client.stream(*[{"create_request": each | {"progress_notify": True}} for each in watches],
                                    {"progress_request": {}})
        self.assertEqual([next(stream)["watch_id"] for _ in range(4)], ["1", "2", "2", "2"])
        for _ in range(3):
            self.client.put("future")
        first = next(message for message in stream if "events" in message)["events"][0]
        self.assertEqual(first["kv"]["mod_revision"], str(start))

    def test_a_delete_at_the_compacted_revision_is_watched(self):
        """etcd-io/etcd 18089 and 19179."""
        self.client.put("gone")
        deleted = revision(self.client.call("kv/deleterange", key=b64("gone")))
        self.client.call("kv/compaction", revision=deleted)
        self.assertEqual(next(self.client.watch(key=b64("gone"), start_revision=deleted))["events"],
                         [{"type": "DELETE", "kv": {"key": b64("gone"), "mod_revision": str(deleted)}}])

    def test_a_stalled_stream_holds_up_no_other_and_loses_nothing(self):
        """etcd-io/etcd 17529. The client has closed its side of the stream."""
        connection = self.connect(stream_window=1_000)
        stalled = connection.call("Watch/Watch", {1: encode({1: b"stalled"})})
        next(connection.messages)
        made = [self.client.put("stalled", "x" * 100_000) for _ in range(100)]
        self.assertEqual(connection.call("KV/Put", {1: b"other"}), next(connection.messages)[0])
        self.assertLess(self.client.metric("flotilla_etcd_buffer_bytes"), 2 << 20)
        connection.frame(WINDOW, stalled, struct.pack(">I", 1 << 30))
        seen = []
        while len(seen) < len(made):
            seen += [decode(decode(event)[2][0])[3][0] for event in decode(next(connection.messages)[1])[11]]
        self.assertEqual(seen, made)

    def test_ten_thousand_streams_begin_and_end_on_one_connection(self):
        connection = self.connect()
        streams = [connection.call("Watch/Watch", {1: encode({1: b"many"})}) for _ in range(10_000)]
        self.assertEqual(sorted(next(connection.messages)[0] for _ in streams), streams)
        for stream in streams:
            connection.cancel(stream)
        for _ in range(300):
            connection.frame(PING, 0, bytes(8))
            self.assertEqual(connection.call("KV/Range", {1: b"many"}), next(connection.messages)[0])
        self.client.watch(key=b64("many")).close()
        until("all is freed", lambda: self.client.metric("flotilla_etcd_buffer_bytes") == 0)
        self.assertEqual(self.client.metric("flotilla_etcd_watches"), 0)

    def test_pages_and_bad_requests(self):
        for request, status in [(("GET", "/health"), 200), (("GET", "/v3/kv/put"), 405), (("POST", "/v2/keys"), 404),
                                (("POST", "/v3alpha/kv/lease/leases"), 200), (("POST", "/v3/auth/enable"), 501),
                                (("POST", "/v3/kv/txn", "{}{}"), 400), (("POST", "/v3/kv/put", " " * 4_200_000), 429)]:
            self.assertEqual(self.client.request(*request)[0], status, request[:2])
        self.assertEqual(self.client.request("POST", "/v3/kv/txn", Origin="http://example.com")[0], 403)
        with self.assertRaisesRegex(Refused, "sort_order"):
            self.client.get("a", sort_order="UP")

    def test_the_limits_of_requests_are_settings(self):
        wide = Client(self.hosts.gateway("--max-txn-ops", 1_000, "--max-request-bytes", 4 << 20)[0])
        for count, size, refusal in [(1_000, 1, "too many operations"), (4, 1_000_000, "more than|larger than")]:
            puts = [{"request_put": {"key": b64(f"wide{n}"), "value": b64("x" * size)}} for n in range(count + 1)]
            self.assertTrue(wide.call("kv/txn", success=puts[1:])["succeeded"])
            self.assertRaisesRegex(Refused, refusal, wide.call, "kv/txn", success=puts)
            self.assertRaisesRegex(Refused, refusal, self.client.call, "kv/txn", success=puts[1:])

    def test_the_alerts_and_the_dashboard_have_their_metrics(self):
        page = self.client.request("GET", "/metrics")[1]
        run("promtool", "check", "metrics", text=page)
        files = ["ops/prometheus/flotilla.rules.yml", "ops/grafana/dashboards/flotilla.json"]
        used = {name for file in files for name in re.findall(r"flotilla_etcd_\w+", (ROOT / file).read_text())}
        self.assertTrue(used and used <= set(re.findall(r"flotilla_etcd_\w+", page)), used)
