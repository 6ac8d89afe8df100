"""TLS and rights on the clients' side, with certificates that Flotilla has not made."""

import shutil
import ssl
import unittest
from concurrent.futures import ThreadPoolExecutor

from hosts import BIN, FlotillaHosts, free_address, run, until
from json_client import Client, Refused, b64, prefix

CLIENT, AUTHORITY = "extendedKeyUsage=clientAuth", "basicConstraints=critical,CA:TRUE"


class CertificateTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.hosts = cls.enterClassContext(FlotillaHosts(1, clients=["a"]))
        cls.root = cls.issue("root", None, AUTHORITY)
        # Clients are from one of two authorities below the same root.
        cls.ca, cls.sibling = (cls.issue(name, cls.root, AUTHORITY) for name in ("ca", "sibling"))
        cls.server = cls.issue("server", cls.root, "subjectAltName=IP:127.0.0.1", key="rsa:2048")
        cls.shown = ["--cert-file", cls.server / "tls.crt", "--key-file", cls.server / "tls.key"]
        cls.mutual = [*cls.shown, "--trusted-ca-file", cls.ca / "tls.crt", "--client-cert-auth=true"]
        cls.nobody = cls.hosts.folder / "nobody"
        cls.nobody.mkdir()
        shutil.copy(cls.root / "ca.crt", cls.nobody)

    @classmethod
    def issue(cls, name, signer, extensions=CLIENT, days=2, key="ec -pkeyopt ec_paramgen_curve:P-256"):
        """A folder as `certs create` makes it."""
        folder = cls.hosts.folder / "own" / name
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "extensions").write_text(extensions + ("\nkeyUsage=keyCertSign" if extensions == AUTHORITY else ""))
        request = run("openssl", "req", "-newkey", *key.split(), "-nodes", "-keyout", folder / "tls.key",
                      "-subj", f"/O=test/CN={name}")
        by = ["-CA", signer / "tls.crt", "-CAkey", signer / "tls.key"] if signer else ["-key", folder / "tls.key"]
        run("openssl", "x509", "-req", *by, "-days", days, "-extfile", folder / "extensions",
            "-out", folder / "tls.crt", text=request)
        shutil.copy(folder.parent / "root/tls.crt", folder / "ca.crt")
        return folder

    def expect_refusal(self, client, gateway, reason):
        self.assertRaises(OSError, client.get, "a")
        until(f"the log has '{reason}'", lambda: reason in gateway.output())

    def test_only_good_certificates_of_the_trusted_authority_are_admitted(self):
        url, gateway = self.hosts.gateway(*self.mutual)
        for name, key in [("kube-apiserver-etcd-client", "rsa:2048"), ("me@example.com", "ed25519")]:
            client = Client(url, self.issue(name, self.ca, key=key))
            self.assertTrue(client.call("auth/authenticate", name="any", password="any")["token"] and client.put("a"))
        foreign = self.issue("foreign", self.sibling)
        (foreign / "tls.crt").write_text(run("cat", foreign / "tls.crt", self.sibling / "tls.crt"))
        fleet = shutil.copytree(self.hosts.certificate("a"), self.hosts.folder / "of-fleet")
        shutil.copy(self.root / "ca.crt", fleet)
        for certificate, reason in [
            (foreign, "'CN=foreign,O=test' is from an authority that is not in"), (fleet, "'CN=client/a' is from an"),
            (self.issue("late", self.ca, days=-1), "expired on"), (self.nobody, "has shown no certificate"),
            (self.issue("web", self.ca, "extendedKeyUsage=serverAuth"), "is not made for clientAuth"),
            (self.issue("usage", self.ca, "keyUsage=keyEncipherment", key="rsa:2048"), "lacks digitalSignature"),
            (self.issue("below", self.issue("leaf", self.ca)), "'CN=below,O=test' is from an"),
        ]:
            self.expect_refusal(Client(url, certificate), gateway, reason)

    def test_the_common_name_chooses_the_store_and_the_rights(self):
        access = self.hosts.folder / "tenants"
        access.write_text("client/x write *\nclient/y read etcd-y\nclient/z write etcd-x\nclient/eye observe *\n")
        url, gateway = self.hosts.gateway(*self.mutual, "--store-by-certificate", "--access-file", access)
        own = self.issue("x", self.ca)
        writer, reader = Client(url, own), Client(url, self.issue("y", self.ca))
        writer.put("/key", "1")
        self.assertEqual(self.hosts.flotilla("get", "/key", "--cluster", "etcd-x"), "1\n")
        posing = f"{CLIENT}\nsubjectAltName=URI:flotilla:client/x"
        for name, reason in [("z", "client/z may not read"), ("eye", "client/eye may not"), ("x@y", "a common name")]:
            self.expect_refusal(Client(url, self.issue(name, self.ca, posing)), gateway, reason)
        self.assertNotIn("kvs", reader.get("/key"))
        # Stores are created and logged in the background, so wait for one that was asked for after the refusals.
        until("the reader's store is logged", lambda: "etcd-y" in self.hosts.hosts[0][0].output())
        self.assertNotIn("etcd-eye", self.hosts.hosts[0][0].output())
        token = writer.call("auth/authenticate", name="root")["token"]
        body = '{"key": "YQ==", "leader": {"key": "YQ=="}, "action": "DEACTIVATE"}'
        for path in ("kv/put", "lock/lock", "lock/unlock", "election/campaign", "election/proclaim", "election/resign",
                     "maintenance/alarm"):
            self.assertEqual(reader.request("POST", f"/v3/{path}", body, Authorization=token)[0], 403, path)
        writer.call("lock/lock", name=b64("l"))
        with ThreadPoolExecutor(1) as pool:
            waiter = pool.submit(Client(url, own).call, "lock/lock", name=b64("l"))
            until("it waits", lambda: writer.call("kv/range", **prefix("l/"))["count"] == "2")
            access.write_text("client/y read etcd-y\n")
            self.assertRaisesRegex(Refused, "client/x may not write", waiter.result)
        self.assertRaisesRegex(Refused, "client/x may not read", writer.get, "/key")

    def test_a_certificate_for_the_gateway_is_worth_nothing_at_the_nodes(self):
        own = self.issue("etcd", self.root, f"{CLIENT}\nsubjectAltName=URI:flotilla:client/etcd")
        (own / "ca.crt").write_text(run("cat", own / "ca.crt", self.hosts.certificate("a") / "ca.crt"))
        self.assertIn("authority", run(BIN / "flotilla", "get", "a", "--cluster=etcd", "--certs-dir", own,
                                       "--endpoints", self.hosts.endpoints, "--timeout=3", status=4))

    def test_certs_dir_alone_admits_no_common_name(self):
        authority, signer = self.hosts.folder / "certs/authority", self.hosts.folder / "signer"
        signer.mkdir()
        for suffix in ("crt", "key"):
            shutil.copy(authority / f"ca.{suffix}", signer / f"tls.{suffix}")
        own = self.issue("plain", signer)
        shutil.copy(authority / "ca.crt", own)
        self.expect_refusal(Client(self.hosts.urls[0], own), self.hosts.hosts[0][1], "it needs a URI")
        access = self.hosts.folder / "both"
        access.write_text("client/plain write *\nclient/a write *\n")
        url, _ = self.hosts.gateway("--trusted-ca-file", authority / "ca.crt", "--access-file", access)
        self.assertTrue(all(Client(url, each).put("a") for each in (own, self.hosts.certificate("a"))))

    def test_a_gateway_without_a_fixed_store_claims_no_health(self):
        pages = Client(f"https://{free_address()}", self.hosts.certificate("a"))
        self.hosts.gateway("--store-by-certificate", "--metrics-listen", pages.address)
        self.assertEqual([pages.request("GET", page)[0] for page in ("/health", "/livez", "/healthz")], [404, 404, 200])

    def test_tls_1_2_works_unless_it_is_turned_off(self):
        url, gateway = self.hosts.gateway("--tls-min-version", "TLS1.3")
        clients = [Client(each, self.hosts.certificate("a")) for each in (self.hosts.urls[0], url)]
        for client in clients:
            client.tls.maximum_version = ssl.TLSVersion.TLSv1_2
        self.assertTrue(clients[0].put("a"))
        self.expect_refusal(clients[1], gateway, "too old")

    def test_a_client_without_a_common_curve_is_explained(self):
        for version, reason in [(ssl.TLSVersion.TLSv1_3, "no supported curve"),
                                (ssl.TLSVersion.TLSv1_2, "the curve of the gateway's key")]:
            client = self.hosts.client()
            client.tls.maximum_version = version
            client.tls.set_ecdh_curve("secp384r1")
            self.expect_refusal(client, self.hosts.hosts[0][1], reason)

    def test_a_client_that_offers_both_protocols_gets_http_2(self):
        files = self.hosts.certificate("a")
        for flag, version in [("--http2", "2"), ("--http1.1", "1.1")]:
            output = run("curl", flag, "--cacert", files / "ca.crt", "--cert", files / "tls.crt", "--key",
                         files / "tls.key", "-w", "%{http_version}", f"{self.hosts.urls[0]}/livez")
            self.assertEqual(output, f"ok\n{version}")

    def test_ports_without_client_certificates_give_no_token(self):
        anonymous = [*self.shown, "--client-cert-auth=false"]
        for flags, certificate in [(anonymous, self.nobody), (["--plain-clients"], None)]:
            client = Client(self.hosts.gateway(*flags)[0], certificate)
            self.assertTrue(client.put("a"))
            self.assertRaisesRegex(Refused, "not enabled", client.call, "auth/authenticate", name="a", password="b")

    def test_a_gateway_does_not_lend_its_certificate_by_default(self):
        fleet = self.hosts.folder / "certs/authority/ca.crt"
        for flags, advice in [([], "access-file: it is required"), (self.shown, "set client-cert-auth to false"),
                              ([*self.shown, "--trusted-ca-file", fleet], "access-file: it is required")]:
            self.assertIn(advice, run(BIN / "flotilla-etcd", "--listen", free_address(), *self.hosts.reach(), *flags,
                                      status=2))

    def test_a_new_authority_takes_effect_without_a_restart(self):
        trusted = shutil.copy(self.ca / "tls.crt", self.hosts.folder / "trusted")
        url, gateway = self.hosts.gateway(*self.shown, "--trusted-ca-file", trusted)
        shutil.copy(self.sibling / "tls.crt", trusted)
        until("it has read the file", lambda: "were read again" in gateway.output())
        self.assertTrue(Client(url, self.issue("new", self.sibling)).put("a"))
        self.expect_refusal(Client(url, self.issue("old", self.ca)), gateway, "CN=old")
