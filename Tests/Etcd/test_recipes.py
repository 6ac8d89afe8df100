"""The recipes of docs/build/etcd.md that need only etcdctl."""

import unittest

from recipes import NODES, recipe, shell, stop

ETCD = """
etcd >etcd.log 2>&1 &
until etcdctl put /old moved; do sleep 0.1; done
"""
LOSS = """
export FLOTILLA_DATABASE=archive
flotilla-archiver run &
until flotilla-archiver list --output json | grep -q '"etcd"'; do sleep 0.1; done
flotilla cluster delete etcd
"""


class RecipeTests(unittest.TestCase):
    def test_a_first_store_is_sized_and_restored(self):
        output = shell(NODES, recipe("Start a gateway"), recipe("Increase the quota"), LOSS, recipe("Restore a store"),
                       "etcdctl get /greeting -w json", "curl -sd {} 127.0.0.1:2379/v3/maintenance/status")
        self.assertRegex(output, r'"revision":\d{16}.*"value":"aGVsbG8="')
        self.assertIn('"dbSizeQuota":"4294967296"', output)

    def test_the_member_list(self):
        self.assertEqual(shell(NODES, recipe("The member list")).count(", started, "), 3)

    def test_moving_data_in_both_directions(self):
        output = shell(NODES, ETCD, stop("etcd"), recipe("Move from etcd to Flotilla"), "etcdctl put /new added",
                       stop("flotilla-etcd"), recipe("Move back to etcd"), "etcdctl get / --prefix")
        self.assertIn("/new\nadded\n/old\nmoved\n", output)

    def test_certificates(self):
        self.assertIn("\nOK\n", shell(recipe("An example with one CA")))
