"""Two Vault servers with certificates. Vault reads the member list once, when it starts."""

import json
import unittest

from hosts import CLIENTS, FlotillaHosts, free_address, until
from json_client import Client, Refused


class Vault:
    def __init__(self, hosts, name):
        self.client, own = Client(f"http://{free_address()}"), hosts.certificate("vault")
        cluster, settings = free_address(), hosts.folder / f"{name}.json"
        settings.write_text(json.dumps({
            "disable_mlock": True, "disable_cache": True, "api_addr": f"http://{self.client.address}",
            "cluster_addr": f"https://{cluster}",
            "listener": {"tcp": {"address": self.client.address, "cluster_address": cluster, "tls_disable": True}},
            "storage": {"etcd": {
                "address": ",".join(hosts.urls), "ha_enabled": "true", "username": "vault", "password": "unused",
                "tls_ca_file": f"{own}/ca.crt", "tls_cert_file": f"{own}/tls.crt", "tls_key_file": f"{own}/tls.key"}}}))
        self.program = hosts.start(name, CLIENTS / "vault", "server", "-config", settings)
        until("it listens", lambda: self.call("GET", "sys/init"))

    def call(self, method, path, token="", **body):
        status, text = self.client.request(method, f"/v1/{path}", json.dumps(body), **{"X-Vault-Token": token})
        if status >= 300:
            raise Refused(text)
        return json.loads(text or "true")


class VaultTests(unittest.TestCase):
    def test_it_outlives_the_only_gateway_that_ran_at_its_start(self):
        with FlotillaHosts(clients=["vault"]) as hosts:
            hosts.list_members()
            for _, gateway in hosts.hosts[1:]:
                gateway.process.terminate()
                gateway.process.wait()
            active, standby = Vault(hosts, "active"), Vault(hosts, "standby")
            keys = active.call("PUT", "sys/init", secret_shares=1, secret_threshold=1)
            token = keys["root_token"]
            active.call("PUT", "sys/unseal", key=keys["keys"][0])
            until("it serves", lambda: active.call("POST", "sys/mounts/secret", token, type="kv"))
            standby.call("PUT", "sys/unseal", key=keys["keys"][0])
            for host in (1, 2):
                hosts.revive(host)
            hosts.wait()
            hosts.kill(0)
            until("a write", lambda: active.call("PUT", "secret/a", token, word="kept"))
            active.program.kill()
            read = until("the standby takes over", lambda: standby.call("GET", "secret/a", token))
            self.assertEqual(read["data"], {"word": "kept"})
