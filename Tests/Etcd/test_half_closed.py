"""Clients that close their sending side."""

import json
import socket
import unittest

from hosts import FlotillaHosts, until
from json_client import b64


class HalfClosedTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.client = cls.enterClassContext(FlotillaHosts(1)).client()

    def send_and_close(self, request, body=""):
        host, port = self.client.address.split(":")
        with socket.create_connection((host, int(port)), timeout=60) as connection:
            connection.sendall(f"{request} HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            connection.shutdown(socket.SHUT_WR)
            with connection.makefile("rb") as response:
                return response.read().decode()

    def test_an_http_client_gets_its_response(self):
        self.assertIn('"health":"true"', self.send_and_close("GET /health"))
        lease = self.client.call("lease/grant", TTL=60)["ID"]
        self.assertIn('"TTL":"60"', self.send_and_close("POST /v3/lease/keepalive", json.dumps({"ID": lease})))

    def test_the_watch_of_an_http_client_ends(self):
        self.send_and_close("POST /v3/watch", json.dumps({"create_request": {"key": b64("a")}}))
        until("the watch has ended", lambda: self.client.metric("flotilla_etcd_watches") == 0)

    def test_a_watch_stream_ends_with_its_last_watch(self):
        """jetcd opens a stream for each watcher, and closes the watcher in this way."""
        messages = list(self.client.stream({"create_request": {"key": b64("a")}}, {"cancel_request": {}}))
        self.assertEqual([("created" in each, "canceled" in each) for each in messages], [(True, False), (False, True)])
