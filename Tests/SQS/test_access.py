"""Signatures, tenants and their limits, and the settings with which the SQS gateway refuses to start."""

import datetime
import json
import select
import socket
import unittest

from freezegun import freeze_time
from hosts import BIN, free_address, run, until
from sqs_fleet import NO_QUEUE, SECRETS, Gateway, SQSFleet, bodies, error_of


class AccessTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.fleet = cls.enterClassContext(SQSFleet())
        cls.gateway = cls.fleet.gateway("--log-level", "trace")
        cls.url = cls.gateway.client().create_queue(QueueName="guarded")["QueueUrl"]

    def test_a_network_address_needs_keys_and_tls(self):
        exposed = [BIN / "flotilla-sqs", "--listen", free_address().replace("127.0.0.1", "0.0.0.0")]
        self.assertIn("Set access-keys-file", run(*exposed, status=2))
        self.assertIn("Set access-keys-file", run(*exposed, "--plain-clients", status=2))
        self.assertIn("set plain-clients", run(*exposed, "--access-keys-file", self.fleet.keys, status=2))
        self.assertIn("Set access-keys-file", run(BIN / "flotilla-sqs", "--certs-dir", "certs", status=2))

    def test_tls(self):
        certs = self.fleet.folder / "certs"
        run(BIN / "flotilla", "certs", "create", certs, "--client", "sqs", "--host", "127.0.0.1")
        own = certs / "client/sqs"
        gateway = self.fleet.gateway("--cert-file", own / "tls.crt", "--key-file", own / "tls.key")
        client = gateway.client(endpoint_url=f"https://{gateway.address}", verify=str(own / "ca.crt"))
        self.assertEqual(
            client.get_queue_url(QueueName="guarded")["QueueUrl"], f"https://{gateway.address}/123456789012/guarded"
        )

    def test_without_keys_any_credentials_are_accepted_but_not_from_web_pages(self):
        gateway, headers = Gateway(self.fleet), {"X-Amz-Target": "AmazonSQS.ListQueues"}
        self.assertEqual(gateway.post(b"{}", headers), (200, ""))
        self.assertEqual(gateway.post(b"{}", headers | {"Origin": "https://example.com"}), (403, "AccessDenied"))

    def test_only_an_unchanged_and_recent_request_with_a_known_key_is_accepted(self):
        body = json.dumps({"QueueUrl": self.url, "MessageBody": "x"}).encode()
        good = self.gateway.signed("SendMessage", body)

        def with_authorization(old, new):
            return good | {"Authorization": good["Authorization"].replace(old, new)}

        def signed_at(minutes):
            with freeze_time(datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=minutes)):
                return self.gateway.signed("SendMessage", body)

        wrong = (403, "SignatureDoesNotMatch")
        for expected, sent, headers in [
            (wrong, body.replace(b'"x"', b'"y"'), good),
            (wrong, body, good | {"X-Amz-Target": "AmazonSQS.DeleteQueue"}),
            (wrong, body, good | {"Host": "other.example"}),
            (wrong, body, with_authorization("=main/", "=shop/")),
            (wrong, body, with_authorization(good["Authorization"][-64:], "")),
            ((403, "InvalidClientTokenId"), body, with_authorization("=main/", "=unknown/")),
            ((400, "IncompleteSignature"), body, with_authorization(";x-amz-target", "")),
            ((400, "IncompleteSignature"), body, with_authorization("/sqs/", "/s3/")),
            ((403, "MissingAuthenticationToken"), body, {"X-Amz-Target": good["X-Amz-Target"]}),
            ((400, "RequestExpired"), body, signed_at(-16)),
            ((400, "RequestExpired"), body, signed_at(20)),
            ((200, ""), body, signed_at(-10)),
        ]:
            with self.subTest(headers):
                self.assertEqual(self.gateway.post(sent, headers), expected)
        self.assertEqual(
            bodies(self.gateway.client().receive_message(QueueUrl=self.url, MaxNumberOfMessages=10)), ["x"]
        )
        # A user who swaps the ID and the secret sends the secret in the clear.
        self.assertEqual(error_of(self.gateway.client(SECRETS["main"], "main").list_queues), "InvalidClientTokenId")
        until("the refusal is logged", lambda: "InvalidClientTokenId" in self.gateway.program.output())
        for secret in [*SECRETS.values(), good["Authorization"][-64:]]:
            self.assertNotIn(secret, self.gateway.program.output() + self.gateway.metrics())

    def test_a_tenant_cannot_use_the_queues_or_receipts_of_another(self):
        shop, bank, main = map(self.gateway.client, ("shop", "bank", "main"))
        url, own = (client.create_queue(QueueName="orders")["QueueUrl"] for client in (shop, bank))
        self.assertIn("shop:orders", self.fleet.flotilla("cluster list"))
        shop.send_message(QueueUrl=url, MessageBody="private")
        handle = shop.receive_message(QueueUrl=url, VisibilityTimeout=0)["Messages"][0]["ReceiptHandle"]
        arn = shop.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        for client in (bank, main):
            for queue in (url, "shop:orders", "123456789012/shop:orders"):
                for call in (client.receive_message, client.purge_queue, client.delete_queue):
                    self.assertEqual(error_of(call, QueueUrl=queue), NO_QUEUE)
            self.assertEqual(error_of(client.start_message_move_task, SourceArn=arn), "ResourceNotFoundException")
            self.assertEqual(
                error_of(
                    client.create_queue,
                    QueueName="leak",
                    Attributes={"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})},
                ),
                "InvalidParameterValue",
            )
        self.assertEqual(error_of(bank.delete_message, QueueUrl=own, ReceiptHandle=handle), "ReceiptHandleIsInvalid")
        self.assertEqual(bank.list_queues(QueueNamePrefix="orders")["QueueUrls"], [own])
        self.assertEqual(main.list_queues()["QueueUrls"], [self.url])
        self.assertEqual(bodies(shop.receive_message(QueueUrl=url, WaitTimeSeconds=20)), ["private"])

    def test_changed_keys_apply_without_a_restart_and_an_invalid_file_changes_nothing(self):
        keys, secret = self.fleet.folder / "changing-keys", "s" * 16
        keys.touch(0o600)
        keys.write_text(f"main {SECRETS['main']}\n")
        gateway = Gateway(self.fleet, "--access-keys-file", keys)
        old, new = gateway.client(), gateway.client("new", secret)
        keys.write_text(f"{secret}\n")
        until("the error is logged", lambda: "line 1" in gateway.program.output())
        self.assertIsNone(error_of(old.list_queues))
        keys.write_text(f"new {secret} newcomer\n")
        until("the old key is refused", lambda: error_of(old.list_queues) == "InvalidClientTokenId")
        self.assertIsNone(error_of(new.list_queues))
        self.assertNotIn(secret, gateway.program.output())

    def test_a_tenant_has_a_limited_number_of_queues(self):
        keys = self.fleet.folder / "small-keys"
        keys.touch(0o600)
        keys.write_text(f"main {SECRETS['main']} small\n")
        sqs = Gateway(self.fleet, "--access-keys-file", keys, "--queues-max", 2).client()
        self.assertEqual(
            [error_of(sqs.create_queue, QueueName=name) for name in "abca"], [None, None, "OverLimit", None]
        )
        sqs.delete_queue(QueueUrl="a")
        until("a queue can be created", lambda: error_of(sqs.create_queue, QueueName="c") is None)

    def test_one_tenant_cannot_use_up_the_connections_or_the_memory(self):
        gateway = self.fleet.gateway("--connections-max", 8, "--buffer-max-bytes", 64 << 20)
        url = self.gateway.client("shop").create_queue(QueueName="greedy")["QueueUrl"]
        polls = [gateway.begin("ReceiveMessage", "shop", QueueUrl=url, WaitTimeSeconds=20) for _ in range(4)]
        until("the polls wait", lambda: gateway.metric("waiting_polls") == 4)
        self.assertEqual(gateway.begin("ListQueues", "shop").getresponse().status, 503)
        host, port = gateway.address.split(":")
        silent = [self.enterContext(socket.create_connection((host, port), 60)) for _ in range(9)]
        self.assertTrue(select.select(silent, [], [], 60)[0], "a connection without a request is closed")

        def announce(size):
            connection = gateway.connect()
            self.addCleanup(connection.close)
            connection.request("POST", "/", None, gateway.signed("SendMessage", b"", "shop") | {"Content-Length": size})
            return connection

        self.assertEqual(announce(9 << 20).getresponse().status, 400)
        unfinished = announce(8 << 20)
        until("the memory is reserved", lambda: gateway.metric("buffer_bytes") > 30 << 20)
        self.assertEqual(announce(1 << 20).getresponse().status, 503)
        bank = gateway.client("bank")
        bank.send_message(QueueUrl=bank.create_queue(QueueName="modest")["QueueUrl"], MessageBody="x" * (1 << 20))
        for connection in [unfinished, *polls]:
            connection.close()
        until("everything is released", lambda: gateway.metric("buffer_bytes") + gateway.metric("waiting_polls") == 0)
