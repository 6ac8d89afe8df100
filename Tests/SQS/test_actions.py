"""The actions of the SQS gateway, where Amazon differs from moto or where Flotilla has its own rules."""

import base64
import hashlib
import json
import re
import signal
import socket
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor

from hosts import ROOT, until
from sqs_fleet import NO_QUEUE, SQSFleet, bodies, error_of


class ActionTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.fleet = cls.enterClassContext(SQSFleet())
        cls.gateway, cls.second = cls.fleet.gateway(), cls.fleet.gateway()
        cls.sqs, cls.other = cls.gateway.client(), cls.second.client()

    def create(self, name, **attributes):
        if name.endswith(".fifo"):
            attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        return self.sqs.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]

    def attributes(self, url):
        return self.other.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]

    def counts(self, url):
        values = self.attributes(url)
        return [int(values[f"ApproximateNumberOfMessages{kind}"]) for kind in ("", "NotVisible", "Delayed")]

    def policy(self, url, count=1):
        return json.dumps({"deadLetterTargetArn": self.attributes(url)["QueueArn"], "maxReceiveCount": str(count)})

    def receive(self, url, **options):
        options = {"AttributeNames": ["All"], "MessageAttributeNames": ["All"], "WaitTimeSeconds": 20} | options
        return self.sqs.receive_message(QueueUrl=url, **options)["Messages"]

    def test_a_message_keeps_its_text_and_attributes_and_any_gateway_deletes_it(self):
        url, text = self.create("texts"), '\ufeff"\\/\t\r\n e\u0301 \U0001f600 \ufffd'
        attributes = {
            "a": {"DataType": "String", "StringValue": "é"},
            "b.c": {"DataType": "Number.int", "StringValue": "-1.5e3"},
            "Z": {"DataType": "Binary.gif", "BinaryValue": b"\0\xff"},
        }
        trace = {"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1"}}
        sent = self.sqs.send_message(
            QueueUrl=url,
            MessageBody=text,
            MessageAttributes=attributes,
            MessageSystemAttributes=trace,
            MessageGroupId="g",
        )
        (message,) = self.receive(url)
        self.assertEqual((message["Body"], message["MessageAttributes"]), (text, attributes))
        self.assertEqual(message["MD5OfBody"], hashlib.md5(text.encode()).hexdigest())
        self.assertEqual(message["MD5OfMessageAttributes"], sent["MD5OfMessageAttributes"])
        self.assertIn("MD5OfMessageSystemAttributes", sent)
        self.assertEqual(str(uuid.UUID(sent["MessageId"], version=4)), message["MessageId"])
        self.assertLessEqual({"AWSTraceHeader": "Root=1", "MessageGroupId": "g"}.items(), message["Attributes"].items())
        mistyped = message["ReceiptHandle"][:47] + "2" + message["ReceiptHandle"][48:]
        self.assertEqual(
            error_of(self.other.delete_message, QueueUrl=url, ReceiptHandle=mistyped), "ReceiptHandleIsInvalid"
        )
        self.other.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        self.assertEqual(self.counts(url), [0, 0, 0])

    def test_the_largest_message_passes_with_the_longest_escapes(self):
        url, text = self.create("large"), "é" * (1 << 19)
        self.sqs.send_message(QueueUrl=url, MessageBody=text)
        self.assertEqual(error_of(self.sqs.send_message, QueueUrl=url, MessageBody=text + "x"), "InvalidParameterValue")
        self.assertEqual([message["Body"] for message in self.receive(url)], [text])
        until("the memory is released", lambda: self.gateway.metric("buffer_bytes") == 0)

    def test_a_late_receipt_deletes_on_a_standard_queue_and_is_refused_on_a_fifo_queue(self):
        for name, error, left in (("late", None, 0), ("late.fifo", "InvalidParameterValue", 1)):
            url = self.create(name)
            self.sqs.send_message(QueueUrl=url, MessageBody="x", MessageGroupId="g")
            late = {"QueueUrl": url, "ReceiptHandle": self.receive(url, VisibilityTimeout=0)[0]["ReceiptHandle"]}
            self.assertEqual(self.receive(url)[0]["Attributes"]["ApproximateReceiveCount"], "2")
            self.assertEqual(error_of(self.sqs.change_message_visibility, **late, VisibilityTimeout=0), error)
            self.assertEqual(self.counts(url), [0, 1, 0])
            self.assertEqual(error_of(self.sqs.delete_message, **late), error)
            self.assertEqual(self.counts(url), [0, left, 0])
            self.assertEqual(
                error_of(self.sqs.change_message_visibility, **late, VisibilityTimeout=1), "InvalidParameterValue"
            )

    def test_a_late_change_of_visibility_hides_the_message_of_a_standard_queue(self):
        url = self.create("extended")
        self.sqs.send_message(QueueUrl=url, MessageBody="x")
        handle = self.receive(url, VisibilityTimeout=0)[0]["ReceiptHandle"]
        self.sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=600)
        self.assertEqual(self.counts(url), [0, 1, 0])

    def test_a_duplicate_gets_the_original_id_even_after_its_deletion(self):
        url = self.create("once.fifo", DeduplicationScope="messageGroup")
        send = {"QueueUrl": url, "MessageGroupId": "g" * 128, "MessageDeduplicationId": "k" * 128, "DelaySeconds": 0}
        first = self.sqs.send_message(**send, MessageBody="first")
        self.sqs.delete_message(QueueUrl=url, ReceiptHandle=self.receive(url)[0]["ReceiptHandle"])
        again = self.other.send_message(**send, MessageBody="again")
        for name in ("MessageId", "SequenceNumber"):
            self.assertEqual(again[name], first[name])
        self.assertEqual(again["MD5OfMessageBody"], hashlib.md5(b"again").hexdigest())
        self.sqs.send_message(**send | {"MessageGroupId": "h"}, MessageBody="other group")
        self.assertEqual([each["Body"] for each in self.receive(url, MaxNumberOfMessages=10)], ["other group"])

    def test_an_invalid_entry_fails_alone_except_on_a_fifo_queue(self):
        entries = [{"Id": name, "MessageBody": body, "MessageGroupId": "g"} for name, body in ("a\0", "bx")]
        result = self.sqs.send_message_batch(QueueUrl=self.create("batch"), Entries=entries)
        self.assertEqual([(each["Id"], each["Code"]) for each in result["Failed"]], [("a", "InvalidMessageContents")])
        self.assertEqual([each["Id"] for each in result["Successful"]], ["b"])
        url = self.create("batch.fifo")
        self.assertEqual(error_of(self.sqs.send_message_batch, QueueUrl=url, Entries=entries), "InvalidMessageContents")
        self.assertEqual(self.counts(url), [0, 0, 0])

    def test_attributes_read_back_as_terraform_expects(self):
        sent = {
            "MessageRetentionPeriod": "345600",
            "KmsDataKeyReusePeriodSeconds": "300",
            "DelaySeconds": "5",
            "SqsManagedSseEnabled": "false",
        }
        dead = self.create("plain")
        url = self.create("managed", **sent, Policy="", RedrivePolicy=self.policy(dead, 4))
        self.assertLessEqual(sent.items(), self.attributes(url).items())
        self.assertEqual(json.loads(self.attributes(url)["RedrivePolicy"])["maxReceiveCount"], 4)
        self.sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": ""})
        self.assertFalse({"Policy", "RedrivePolicy"} & self.attributes(url).keys())
        self.assertEqual(self.create("managed", **sent), url)
        self.assertEqual(error_of(self.create, name="managed", DelaySeconds="6"), "QueueAlreadyExists")
        for name, value in {"Policy": "{}", "KmsMasterKeyId": "key", "SqsManagedSseEnabled": "true"}.items():
            self.assertEqual(error_of(self.create, name="promise", **{name: value}), "InvalidAttributeValue")
        self.assertEqual(error_of(self.sqs.get_queue_url, QueueName="promise"), NO_QUEUE)

    def test_messages_expire_only_if_a_retention_period_is_set(self):
        ages = []
        for name, attributes in (("kept", {}), ("expiring", {"MessageRetentionPeriod": "345600"})):
            self.assertEqual(self.attributes(self.create(name, **attributes))["MessageRetentionPeriod"], "345600")
            ages.append("345600" in self.fleet.flotilla(f"queue options --cluster {name}"))
        self.assertEqual(ages, [False, True])

    def test_a_queue_without_a_policy_has_no_delivery_limit(self):
        url = self.create("endless")
        self.sqs.send_message(QueueUrl=url, MessageBody="x")
        counts = [self.receive(url, VisibilityTimeout=0)[0]["Attributes"]["ApproximateReceiveCount"] for _ in range(25)]
        self.assertEqual(counts[-1], "25")

    def test_dead_letters_of_several_queues_move_to_one_queue_and_back(self):
        dead, sent = self.create("dead"), {}
        sources = [self.create(name, RedrivePolicy=self.policy(dead)) for name in ("source-a", "source-b")]
        attributes = {"a": {"DataType": "Number", "StringValue": "1"}}
        for url in sources:
            sent[url] = self.sqs.send_message(QueueUrl=url, MessageBody=url, MessageAttributes=attributes)["MessageId"]
            handle = self.receive(url)[0]["ReceiptHandle"]
            self.sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=0)
            self.assertEqual(bodies(self.other.receive_message(QueueUrl=url)), [])
        until("both have moved", lambda: self.counts(dead) == [2, 0, 0])
        for letter in self.receive(dead, MaxNumberOfMessages=10):
            self.assertEqual((letter["MessageId"], letter["MessageAttributes"]), (sent[letter["Body"]], attributes))
            source = self.attributes(letter["Body"])["QueueArn"]
            self.assertEqual(letter["Attributes"]["DeadLetterQueueSourceArn"], source)
            self.sqs.change_message_visibility(
                QueueUrl=dead, ReceiptHandle=letter["ReceiptHandle"], VisibilityTimeout=0
            )
        self.assertEqual(self.sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"], sources)
        arn = self.attributes(dead)["QueueArn"]
        self.sqs.start_message_move_task(SourceArn=arn)
        self.assertEqual(until("the task has ended", lambda: self.last_task(arn)), ("COMPLETED", 2))
        self.assertEqual([self.receive(url)[0]["Body"] for url in sources], sources)
        self.assertEqual(self.counts(dead), [0, 0, 0])

    def last_task(self, arn):
        task = self.sqs.list_message_move_tasks(SourceArn=arn)["Results"][0]
        return task["Status"] != "RUNNING" and (task["Status"], task["ApproximateNumberOfMessagesMoved"])

    def test_a_redrive_passes_a_message_without_a_source_and_reports_it(self):
        dead = self.create("orphans")
        arn = self.attributes(dead)["QueueArn"]
        self.assertEqual(error_of(self.sqs.start_message_move_task, SourceArn=arn), "InvalidParameterValue")
        url = self.create("parent", RedrivePolicy=self.policy(dead))
        for queue in (dead, url):
            self.sqs.send_message(QueueUrl=queue, MessageBody="x")
        self.receive(url, VisibilityTimeout=0)
        until("the message has moved", lambda: self.counts(url) and self.counts(dead) == [2, 0, 0])
        self.sqs.start_message_move_task(SourceArn=arn)
        self.assertEqual(until("the task has ended", lambda: self.last_task(arn)), ("FAILED", 1))
        self.assertEqual((self.counts(dead), self.counts(url)), ([1, 0, 0], [1, 0, 0]))
        self.fleet.flotilla("queue limits --cluster parent --deliveries-max 7")
        self.assertEqual(json.loads(self.attributes(url)["RedrivePolicy"])["maxReceiveCount"], 7)

    def test_a_gateway_that_stops_records_how_far_its_redrive_got(self):
        gateway, dead = self.fleet.gateway(), self.create("slow-dead")
        url = self.create("slow", RedrivePolicy=self.policy(dead))
        for _ in range(10):
            self.sqs.send_message_batch(QueueUrl=dead, Entries=[{"Id": n, "MessageBody": n} for n in "0123456789"])
        source, destination = (self.attributes(each)["QueueArn"] for each in (dead, url))
        gateway.client().start_message_move_task(
            SourceArn=source, DestinationArn=destination, MaxNumberOfMessagesPerSecond=1
        )
        gateway.program.process.terminate()
        self.assertEqual(gateway.program.process.wait(60), 0)
        self.assertEqual(self.last_task(source), ("FAILED", self.counts(url)[0]))

    def test_dead_letters_without_a_target_stay_and_return_when_the_policy_is_removed(self):
        dead = self.create("vanishing")
        url = self.create("stranded", RedrivePolicy=self.policy(dead))
        self.sqs.delete_queue(QueueUrl=dead)
        self.sqs.send_message(QueueUrl=url, MessageBody="x")
        self.receive(url, VisibilityTimeout=0)
        until("the move has failed", lambda: self.counts(url) and self.second.metric("dead_letter_failures_total"))
        self.assertEqual(self.counts(url), [0, 1, 0])
        self.assertIn("the dead-letter queue vanishing does not exist", self.second.program.output())
        self.sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": ""})
        self.assertEqual(self.receive(url)[0]["Body"], "x")

    def test_each_waiting_poll_gets_a_message_and_a_disconnected_poll_takes_none(self):
        url = self.create("polled")
        gone = self.gateway.begin("ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)
        until("one poll waits", lambda: self.gateway.metric("waiting_polls") == 1)
        gone.close()
        until("the poll has ended", lambda: self.gateway.metric("waiting_polls") == 0)
        with ThreadPoolExecutor(10) as pool:
            polls = [pool.submit(self.receive, url) for _ in range(10)]
            until("ten polls wait", lambda: self.gateway.metric("waiting_polls") == 10)
            self.other.send_message_batch(
                QueueUrl=url, Entries=[{"Id": str(number), "MessageBody": str(number)} for number in range(10)]
            )
            messages = [poll.result()[0] for poll in polls]
        self.assertEqual(sorted(message["Body"] for message in messages), list("0123456789"))
        self.assertEqual({message["Attributes"]["ApproximateReceiveCount"] for message in messages}, {"1"})

    def test_a_gateway_that_stops_answers_its_waiting_polls(self):
        gateway = self.fleet.gateway()
        poll = gateway.begin("ReceiveMessage", QueueUrl=self.create("stopping"), WaitTimeSeconds=20)
        until("the poll waits", lambda: gateway.metric("waiting_polls") == 1)
        gateway.program.process.send_signal(signal.SIGINT)
        self.assertEqual(poll.getresponse().read(), b"{}")
        self.assertEqual(gateway.program.process.wait(60), 0)

    def test_a_queue_that_another_gateway_has_deleted_or_replaced_is_noticed_at_once(self):
        url = self.create("replaced")
        self.other.send_message(QueueUrl=url, MessageBody="old")
        handle = self.receive(url)[0]["ReceiptHandle"]
        self.sqs.delete_queue(QueueUrl=url)
        self.assertEqual(error_of(self.other.send_message, QueueUrl=url, MessageBody="lost"), NO_QUEUE)
        for body in ("second", "third"):
            self.create("replaced")
            self.other.send_message(QueueUrl=url, MessageBody=body)
            self.assertEqual(
                error_of(self.other.delete_message, QueueUrl=url, ReceiptHandle=handle), "ReceiptHandleIsInvalid"
            )
            self.assertEqual(self.receive(url)[0]["Body"], body)
            self.sqs.delete_queue(QueueUrl=url)

    def test_a_full_queue_fails_the_whole_batch_with_503(self):
        url = self.create("full")
        self.fleet.flotilla("queue limits --cluster full --messages-max 1")
        entries = [{"Id": name, "MessageBody": name} for name in "ab"]
        response = self.gateway.begin("SendMessageBatch", QueueUrl=url, Entries=entries).getresponse()
        self.assertEqual((response.status, self.counts(url)), (503, [0, 0, 0]))

    def test_other_clusters_are_neither_listed_nor_changed(self):
        self.fleet.create("table", "--machine kv")
        self.assertNotIn("QueueUrls", self.sqs.list_queues(QueueNamePrefix="table"))
        self.assertEqual(error_of(self.create, name="table"), "QueueAlreadyExists")
        self.assertEqual(error_of(self.sqs.delete_queue, QueueUrl="table"), NO_QUEUE)
        self.assertTrue(self.fleet.has_key("table"))

    def test_a_swift_worker_and_a_swift_producer_share_a_queue_with_boto3(self):
        self.fleet.flotilla("cluster start shared --machine queue")
        url = self.sqs.get_queue_url(QueueName="shared")["QueueUrl"]
        self.sqs.send_message(QueueUrl=url, MessageBody="from boto3")
        self.assertEqual(error_of(self.create, name="shared", MessageRetentionPeriod="60"), "QueueAlreadyExists")
        self.assertIn("from boto3", self.fleet.shell("flotilla queue work --cluster shared --until-empty -- cat"))
        self.fleet.shell(r"printf '\377\000' | flotilla queue enqueue - --cluster shared")
        (message,) = self.sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
        self.assertEqual(base64.b64decode(message["Body"]), b"\xff\0")
        self.assertEqual(message["MessageAttributes"]["Flotilla.Encoding"]["StringValue"], "base64")

    def test_requests_as_other_sdks_send_them(self):
        url = self.create("styles")
        for path, queue in (
            (url.removeprefix(self.gateway.url), url),
            ("/", "styles"),
            ("/", "https://elsewhere.example/123456789012/styles"),
        ):
            body = json.dumps({"QueueUrl": queue, "MessageBody": "x"}).encode()
            headers = self.gateway.signed("SendMessage", body, path=path) | {"Expect": "100-continue"}
            self.assertEqual(self.gateway.post(body, headers, path), (200, ""))
        connection = self.gateway.connect()
        connection.request("POST", "/", "Action=ListQueues", {"Content-Type": "application/x-www-form-urlencoded"})
        self.assertRegex(connection.getresponse().read(), b"<ErrorResponse.*Upgrade your AWS SDK")
        proxied = self.fleet.gateway("--public-url", "https://sqs.example.com/").client()
        self.assertEqual(
            proxied.get_queue_url(QueueName="styles")["QueueUrl"], "https://sqs.example.com/123456789012/styles"
        )

    def test_pipelined_requests_are_answered_in_order(self):
        url, requests = self.create("pipelined"), b""
        calls = [("ReceiveMessage", {"WaitTimeSeconds": 1})] + [("SendMessage", {"MessageBody": "x" * 9_000})] * 50
        for action, parameters in calls:
            body = json.dumps({"QueueUrl": url, **parameters}).encode()
            headers = self.gateway.signed(action, body) | {"Host": self.gateway.address, "Content-Length": len(body)}
            lines = ["POST / HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
            requests += "\r\n".join(lines).encode() + body
        with socket.create_connection(self.gateway.address.split(":"), 60) as connection:
            connection.sendall(requests + b"malformed\r\n\r\n")
            responses = connection.makefile("rb").read()
        self.assertEqual(re.findall(rb"HTTP/1.1 (\d+)", responses), [b"200"] * 51 + [b"400"])
        self.assertIn(b"\r\n\r\n{}HTTP", responses)
        self.assertEqual(self.counts(url), [50, 0, 0])

    def test_the_documented_and_monitored_metrics_exist(self):
        files = [
            "docs/reference/metrics.md",
            "ops/prometheus/flotilla.rules.yml",
            "ops/grafana/dashboards/flotilla.json",
        ]
        used = {
            name.removesuffix("_bucket")
            for file in files
            for name in re.findall(r"flotilla_sqs_\w+", (ROOT / file).read_text())
        }
        self.assertEqual(used, set(re.findall(r"# TYPE (flotilla_sqs_\w+)", self.gateway.metrics())))
