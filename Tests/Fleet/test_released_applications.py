"""The applications in Tests/Released work with the current SDK and nodes.

APPLICATION_PREFIX is the path of their executables, up to the application's name. The default selects the targets
Released* of this package. Tests/scripts/outside-test selects its own build.
"""

import os
import unittest
from contextlib import ExitStack

from hosts import BIN, Group, free_address, run, until

PREFIX = os.environ.get("APPLICATION_PREFIX", f"{BIN}/Released")


class ReleasedApplicationTests(unittest.TestCase):
    def setUp(self):
        stack = ExitStack()
        self.addCleanup(stack.close)
        self.group = stack.enter_context(Group())
        self.address = free_address()
        self.data = self.group.folder / "data"

    def serve(self, *command):
        node = self.group.start("node", *command)
        until("the node listens", lambda: "ready n1" in node.output())

    def start_node(self):
        self.serve(BIN / "flotilla-node", "--name", "n1", "--listen", self.address, "--data-dir", self.data)

    def start_cluster(self, name, machine):
        return run(BIN / "flotilla", "cluster", "start", name, "--machine", machine, "--members", "n1",
                   "--endpoints", self.address)

    def output(self, application, *arguments):
        return run(PREFIX + application, *arguments).splitlines()

    def test_client_of_0_1(self):
        self.start_node()
        text = self.group.folder / "text"
        text.write_text("four words in it\n")
        self.assertEqual(self.output("Jobs", self.address, "start", "n1"), ["words@n1 leads"])
        self.assertEqual(self.output("Jobs", self.address, "add", text), [f"job 1\t{text}"])
        self.assertEqual(self.output("Jobs", self.address, "work", 1), [f"job 1\t{text}\t4 words"])

    def test_embedded_node_of_0_1(self):
        self.serve(PREFIX + "SeatsNode", "n1", self.address, self.data)
        self.assertIn("hall", self.start_cluster("hall", "seats"))

    def test_client_of_0_2(self):
        self.start_node()
        self.assertEqual(self.output("Office", self.address), [
            "desks true false open Ben", "guests 2", "another machine true true", "letters now true 3",
            "doors true leads", 'list ["kv"] ["n1"] 0', 'overviews ["n1"] 0', "upgrade true 0 true",
            "not forgotten true", "not rebuilt true"])

    def test_codecs_of_0_2(self):
        self.assertEqual(self.output("Stamps"), ["0102 0300000000000000 000102030405060708090a0b0c0d0e0f"])

    def test_embedded_node_of_0_2(self):
        self.assertEqual(self.output("Hotel", self.address, self.data), ["rooms true false Anna 1", "bills paid"])

    def test_client_of_0_3(self):
        self.start_node()
        self.assertEqual(self.output("Warehouse", self.address), [
            "stock /stock/oak 40 2 41", "projection 40", "change /orders/anna put", "change /orders/anna ownerGone",
            "workers 1 false", "gates ben", 'fleet ["n1"] ["locks"]'])

    def test_embedded_node_of_0_3(self):
        self.assertEqual(self.output("Library", self.address, self.data), ["due 86400"])

    def test_embedded_node_of_0_4(self):
        self.assertEqual(self.output("Bakery", self.address, self.data), [
            "sold 0 true", "query refused true", "limits 600 33554432", "change /orders/anna 0 2", "has an age true",
            "date 86400"])

    def test_embedded_node_of_0_5(self):
        self.assertEqual(self.output("Ferry", self.address, self.data), [
            "ready true", "crossings 1", "captain true 1", "dead letter van 2 1", "refused true false", "simulated 1"])
