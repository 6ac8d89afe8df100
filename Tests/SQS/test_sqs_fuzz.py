"""Sends mutated requests to the SQS gateway. Each gets a client's error at once and changes nothing, or succeeds."""

import contextlib
import json
import os
import random
import socket
import time
import unittest

from sqs_fleet import SQSFleet

SEED = int(os.environ.get("FLOTILLA_TEST_SEED", 1))
SECONDS = float(os.environ.get("FLOTILLA_TEST_SECONDS", 0))
ARN = "arn:aws:sqs:us-east-1:123456789012:"
VALUES = [
    None,
    True,
    0,
    -1,
    1.5,
    1 << 31,
    1 << 63,
    -(1 << 63),
    1e308,
    "",
    " ",
    "0",
    "-1",
    "9" * 30,
    "true",
    "All",
    ".*",
    "\0",
    "\ud800",
    "\uffff",
    "e\u0301",
    "\u0301",
    ".fifo",
    "a:b",
    "../x",
    "/",
    ":::::",
    "%s",
    "AWS.x",
    "x" * 300,
    "x" * 70_000,
    "{}",
    "[]",
    [],
    [None],
    [[]],
    [0] * 200,
    ["x"] * 11,
    {},
    {"": ""},
    {"a": None},
    {"a": {}},
]


def requests(queue, handle):
    attributes = {"a": {"DataType": "Number.x", "StringValue": "1"}, "b": {"DataType": "Binary", "BinaryValue": "AA=="}}
    message = {
        "MessageBody": "x",
        "DelaySeconds": 0,
        "MessageGroupId": "g",
        "MessageAttributes": attributes,
        "MessageSystemAttributes": {"AWSTraceHeader": {"DataType": "String", "StringValue": "t"}},
    }
    settings = {
        "VisibilityTimeout": "30",
        "MaximumMessageSize": "262144",
        "Policy": "",
        "RedriveAllowPolicy": '{"redrivePermission": "byQueue", "sourceQueueArns": ["' + ARN + 'plain"]}',
        "RedrivePolicy": json.dumps(
            {"deadLetterTargetArn": ARN + queue.replace("plain", "dead"), "maxReceiveCount": 900}
        ),
    }
    receipt = {"ReceiptHandle": handle, "VisibilityTimeout": 30}
    on_queue = {
        "SendMessage": message,
        "SendMessageBatch": {"Entries": [{"Id": name, **message} for name in "ab"]},
        "ReceiveMessage": {"MaxNumberOfMessages": 2, "AttributeNames": ["All"], "MessageAttributeNames": ["a.*"]},
        "DeleteMessage": receipt,
        "DeleteMessageBatch": {"Entries": [{"Id": "a", **receipt}]},
        "ChangeMessageVisibility": receipt,
        "ChangeMessageVisibilityBatch": {"Entries": [{"Id": "a", **receipt}]},
        "GetQueueAttributes": {"AttributeNames": ["QueueArn"]},
        "SetQueueAttributes": {"Attributes": settings},
        "TagQueue": {"Tags": {"a": "b"}},
        "UntagQueue": {"TagKeys": ["a"]},
        "ListQueueTags": {},
        "PurgeQueue": {},
        "ListDeadLetterSourceQueues": {"MaxResults": 1, "NextToken": "a"},
        "AddPermission": {},
        "Unknown": {},
    }
    return {action: {"QueueUrl": queue, **input} for action, input in on_queue.items()} | {
        "CreateQueue": {"QueueName": queue, "Attributes": settings, "tags": {"a": "b"}},
        "GetQueueUrl": {"QueueName": queue, "QueueOwnerAWSAccountId": "123456789012"},
        "ListQueues": {"QueueNamePrefix": "p", "MaxResults": 1, "NextToken": "a"},
        "StartMessageMoveTask": {
            "SourceArn": ARN + "dead",
            "DestinationArn": ARN + "plain",
            "MaxNumberOfMessagesPerSecond": 9,
        },
        "ListMessageMoveTasks": {"SourceArn": ARN + queue, "MaxResults": 2},
    }


def mutated(value, rng):
    if isinstance(value, dict) and value and rng.random() < 0.9:
        name = rng.choice(list(value))
        rest = {key: each for key, each in value.items() if key != name}
        return rng.choice(
            [rest, rest | {str(rng.choice(VALUES)): value[name]}, *[rest | {name: mutated(value[name], rng)}] * 6]
        )
    if isinstance(value, list) and value and rng.random() < 0.8:
        return [mutated(value[0], rng), *value[1:]]
    if isinstance(value, str) and rng.random() < 0.3:
        return garbled(value.encode(errors="replace"), rng).decode(errors="replace")
    return rng.choice(VALUES)


def garbled(data, rng):
    at = rng.randrange(len(data) + 1)
    inserted = rng.choice([b"", rng.randbytes(2), b"[" * 2_000, b"\r\n", b'"', b"/", b";", b"=", b" ", b"-", b"9" * 20])
    return data[:at] + inserted + data[at + rng.choice([0, 1, 5, len(data)]) :]


class FuzzTests(unittest.TestCase):
    def test_mutated_requests(self):
        with SQSFleet() as fleet:
            self.gateway, rng = fleet.gateway("--queues-max", 10), random.Random(SEED)
            sqs, samples = self.gateway.client(), []
            for suffix, attributes in (("", {}), (".fifo", {"FifoQueue": "true", "ContentBasedDeduplication": "true"})):
                for name in ("dead", "plain"):
                    sqs.create_queue(QueueName=name + suffix, Attributes=attributes)
                sqs.send_message(QueueUrl="plain" + suffix, MessageBody="x", MessageGroupId="g")
                handle = sqs.receive_message(QueueUrl="plain" + suffix)["Messages"][0]["ReceiptHandle"]
                samples += requests("plain" + suffix, handle).items()
            end, count, statuses = time.monotonic() + SECONDS, 0, set()
            while count < 1_500 or time.monotonic() < end:
                count += 1
                action, parameters = rng.choice(samples)
                body = json.dumps(mutated(parameters, rng)).encode()
                body = garbled(body, rng) if rng.random() < 0.15 else body
                if rng.random() < 0.15:
                    self.send_garbled_head(action, body, rng)
                    continue
                status, code = self.gateway.post(body, self.gateway.signed(action, body))
                self.assertIn((status, bool(code)), [(200, False), (400, True)], (count, action, body[:500], code))
                statuses.add(code)
            print(f"{count} requests, {len(statuses)} different results", end=" ", flush=True)
            self.assertGreater(len(statuses), 12)
            self.assertIsNone(self.gateway.program.process.poll())

    def test_refused_requests_change_nothing(self):
        with SQSFleet() as fleet:
            gateway, rng = fleet.gateway("--queues-max", 2), random.Random(SEED)
            sqs = gateway.client()
            for name in ("dead", "plain"):
                sqs.create_queue(QueueName=name)
            sqs.send_message(QueueUrl="plain", MessageBody="x")
            handle = sqs.receive_message(QueueUrl="plain", VisibilityTimeout=600)["Messages"][0]["ReceiptHandle"]
            # These actions would change the queue later, by hiding a message for a short time or by moving it.
            samples = [
                each for each in requests("plain", handle).items() if not each[0].startswith(("Rec", "Cha", "Sta"))
            ]

            def state():
                return (
                    sqs.get_queue_attributes(QueueUrl="plain", AttributeNames=["All"])["Attributes"],
                    sqs.list_queue_tags(QueueUrl="plain").get("Tags"),
                )

            before = state()
            for _ in range(150):
                action, parameters = rng.choice(samples)
                body = json.dumps(mutated(parameters, rng)).encode()
                status, _ = gateway.post(body, gateway.signed(action, body))
                after = state()
                self.assertTrue(status == 200 or after == before, (action, body[:500]))
                before = after

    def send_garbled_head(self, action, body, rng):
        headers = self.gateway.signed(action, body) | {"Host": self.gateway.address, "Content-Length": len(body)}
        head = "POST / HTTP/1.1\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers.items()) + "\r\n"
        host, port = self.gateway.address.split(":")
        with socket.create_connection((host, port), 60) as connection, contextlib.suppress(ConnectionError):
            connection.sendall(garbled(head.encode(), rng) + body)
            # The gateway may rightly wait for more input, so the test does not wait for a response.
            connection.settimeout(0.01)
            with contextlib.suppress(TimeoutError):
                self.assertNotIn(b" 500 ", connection.recv(20))
