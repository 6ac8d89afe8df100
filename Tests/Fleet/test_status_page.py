"""The exporter's status page, in Chromium. With FLOTILLA_TEST_PICTURES, pictures of it go into that folder."""

import os
import signal
import unittest
from pathlib import Path

from browser import Browser
from hosts import BIN, free_address, until
from nodes import Nodes

MARKUP = '<img src=x onerror="document.title=1">'


class StatusPageTests(unittest.TestCase):
    def setUp(self):
        self.fleet, address = self.enterContext(Nodes("abc")), free_address()
        self.fleet.create("orders")
        self.exporter = self.fleet.start(
            "exporter", BIN / "flotilla-exporter", "--endpoints", self.fleet.endpoints, "--listen", address)
        until("the exporter serves", lambda: "ready exporter" in self.exporter.output())
        self.url, self.browser = f"http://{address}/", Browser(self.fleet)
        self.addCleanup(self.browser.close)
        self.browser.resize(1_200, 860)
        self.browser.call("Page.navigate", url=self.url)

    def tearDown(self):
        self.assertEqual(self.browser.errors, [])

    def expect_clusters(self, *names):
        until(f"it shows {names}", lambda: self.browser.texts("#clusters .name")[:len(names)] == list(names))

    def photograph(self, name):
        if folder := os.environ.get("FLOTILLA_TEST_PICTURES"):
            self.browser.photograph(Path(folder) / f"{name}.png")

    def test_it_shows_what_is_large_busy_and_in_trouble(self):
        fleet, browser = self.fleet, self.browser
        for line in ("config --machine tree", "jobs --machine queue", "tenant --machine tree --set max-bytes=100000"):
            fleet.flotilla(f"cluster start {line}")
        for number in range(3):
            fleet.flotilla(f"put /{number} {'x' * 40_000} --cluster tenant")
        fleet.flotilla(f"put /settings {'x' * 9_000} --cluster config")
        fleet.flotilla(f"queue enqueue {'x' * 2_000} --cluster jobs")
        fleet.start("load", BIN / "flotilla", "bench", "--cluster", "orders", "--seconds", 600, "--rate", 5_000,
                    "--endpoints", fleet.endpoints)
        self.expect_clusters("tenant", "config", "jobs", "orders")
        until("the tree is full", lambda: "full" in browser.texts("#clusters tr:first-child .member"))
        until("the load shows", lambda: "%" in browser.texts("#clusters tr:last-child td")[5])
        for card in browser.texts(".node"):
            self.assertRegex(card, r"(?s) · \d+\.\d+.*memory\s+[\d.]+ MiB of .*disk\s+[\d.]+ \w+ of ")
            self.assertRegex(card, r"uptime\s+\d+ (s|min)\s+connections\s+\d+ of [\d,]+\s+members, leaders")
        self.assertEqual(browser.texts(".depth"), ["1 message", "0 dead letters"])
        self.assertEqual(browser.texts("#problems span"), ["cluster tenant has reached its own size limit"])
        self.photograph("fleet")
        for order, names in [("size", ["orders", "tenant"]), ("name", ["config"]), ("loop", ["orders"]),
                             ("used", ["tenant"])]:
            browser.click(f"[data-sort={order}] a")
            self.expect_clusters(*names)

        browser.click("#clusters a")
        until("one cluster is shown", lambda: browser.texts("#title") == ["tenant"])
        self.assertIn("tree max bytes" + "\t97.7 KiB" * 3, browser.texts("#values tr"))
        self.assertEqual(browser.texts("#clusters tr"), [])
        self.photograph("cluster")
        browser.click("#back")
        self.expect_clusters("tenant")

        browser.resize(500, 860)
        self.assertEqual(browser.run("document.documentElement.scrollWidth"), 500, "only the table scrolls sideways")
        self.photograph("fleet-phone")
        fleet.nodes["n3"].kill()
        until("a node is down", lambda: browser.texts("#summary.bad"))
        self.assertRegex(browser.texts("#problems li")[0], r"(?s)failure.*n3")
        self.assertEqual(browser.run("document.documentElement.scrollWidth"), 500)
        self.photograph("problems-phone")
        browser.resize(1_200, 860)
        self.photograph("problems")
        browser.click("#problems a")
        until("the runbook is shown", lambda: browser.texts("h3:target") == ["FlotillaNodeDown"])
        self.photograph("runbook")

    def expect_headline(self, selector, text):
        until(f"the headline is: {text}", lambda: self.browser.texts(selector) == [text])

    def test_missing_data_is_not_shown_as_healthy(self):
        self.expect_headline("#summary", "healthy")
        self.exporter.process.send_signal(signal.SIGSTOP)
        self.expect_headline(".stale #summary.bad", "the state of the fleet is unknown")
        self.photograph("fleet-unknown")
        self.exporter.process.send_signal(signal.SIGCONT)
        self.expect_headline("body:not(.stale) #summary", "healthy")
        for node in self.fleet.nodes.values():
            node.kill()
        self.expect_headline("#summary.bad", "not healthy: 4 failures")
        self.assertEqual(self.browser.texts(".tile .bad"), ["0 / 3", "unknown", "unknown", "unknown"])
        self.exporter.kill()
        self.expect_headline(".stale #summary.bad", "the state of the fleet is unknown")
        self.browser.errors = [error for error in self.browser.errors if "Failed to fetch" not in str(error)]

    def test_text_stays_text(self):
        browser = self.browser
        self.expect_clusters("orders")
        browser.run("document.getElementById('search').focus()")
        browser.call("Input.insertText", text=MARKUP)
        until("nothing matches", lambda: browser.texts("#clusters tr") == [])
        browser.run(f"location.hash = new URLSearchParams({{cluster: '{MARKUP}'}})")
        until("the name is shown", lambda: browser.texts("#title") == [MARKUP])
        self.assertEqual(browser.run(f"""drawProblems({{problems: [{{message: '{MARKUP}', runbook: '{MARKUP}'}}]}});
                                     document.querySelector("#problems span").textContent"""), MARKUP)
        # Machines write the notes of their servers and the names of their values.
        browser.run(f"""drawCluster("a", {{servers: [{{node: '{MARKUP}', state: '{MARKUP}', note: '{MARKUP}'}}],
                    values: [{{name: '{MARKUP}', help: '{MARKUP}', numbers: ["1"]}}]}});
                    window.seen = ["img", "#values tr"].map(each => document.querySelectorAll(each).length)""")
        self.assertEqual((browser.run("seen"), browser.run("document.title")), ([0, 3], "Flotilla"))
