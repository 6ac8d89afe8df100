"""Random sequences of boto3 calls must have the same results at the gateway and at moto.

The sequences avoid the cases in which moto differs from Amazon, which test_actions covers: they use only current
receipts, never repeat a deduplication ID, and send no group to a standard queue.
"""

import copy
import os
import random
import unittest
import uuid

import boto3
from botocore.exceptions import ClientError
from moto import mock_aws
from sqs_fleet import SQSFleet

SEED = int(os.environ.get("FLOTILLA_TEST_SEED", 1))
REQUESTS = int(os.environ.get("FLOTILLA_TEST_REQUESTS", 500))
SYSTEM = ["ApproximateReceiveCount", "MessageGroupId", "MessageDeduplicationId"]
COUNTS = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
SETTINGS = {
    "VisibilityTimeout": [600, 3_600],
    "MaximumMessageSize": [2_048, 262_144],
    "MessageRetentionPeriod": [86_400, 1_209_600],
}


class Side:
    """One implementation. Its results name messages by their bodies instead of by IDs and receipts."""

    def __init__(self, client, name):
        self.client, self.handles = client, {}
        attributes = {"VisibilityTimeout": "600"} | ({"FifoQueue": "true"} if name.endswith(".fifo") else {})
        self.url = client.create_queue(QueueName=name, Attributes=attributes)["QueueUrl"]

    def call(self, action, **parameters):
        for each in [parameters, *parameters.get("Entries", [])]:
            if "ReceiptHandle" in each:
                each["ReceiptHandle"] = self.handles.get(each["ReceiptHandle"], "invalid")
        try:
            return self.comparable(getattr(self.client, action)(QueueUrl=self.url, **parameters))
        except ClientError as error:
            return error.response["Error"]["Code"]

    def comparable(self, value):
        if isinstance(value, list):
            return [self.comparable(each) for each in value]
        if not isinstance(value, dict):
            return value
        if "ReceiptHandle" in value:
            self.handles[value["Body"]] = value["ReceiptHandle"]
        ignored = {"ResponseMetadata", "MessageId", "ReceiptHandle", "SequenceNumber", "Message"}
        return {
            name: self.comparable(each) for name, each in value.items() if name not in ignored and each not in ([], {})
        }


class Sequence:
    def __init__(self, rng, is_fifo):
        self.rng, self.is_fifo, self.number = rng, is_fifo, 0
        self.hidden = []

    def message(self):
        rng, self.number = self.rng, self.number + 1
        message = {"MessageBody": f"{self.number} " + "".join(rng.choices('a"\\<é😀\n', k=rng.randrange(20)))}
        values = {
            "String": {"StringValue": "é x"},
            "Number.int": {"StringValue": "17"},
            "Binary": {"BinaryValue": b"\0\1"},
        }
        if names := rng.sample(["a", "B", "a.b", "c-d"], rng.randrange(3)):
            kinds = rng.choices(list(values), k=len(names))
            message["MessageAttributes"] = {
                name: {"DataType": kind, **values[kind]} for name, kind in zip(names, kinds, strict=True)
            }
        if self.is_fifo:
            # SQS may choose any group, so the results are only comparable with a single group.
            return message | {"MessageGroupId": "group", "MessageDeduplicationId": str(self.number)}
        return message | ({"DelaySeconds": 900} if rng.random() < 0.1 else {})

    def release(self, limit):
        return [self.hidden.pop(0) for _ in range(min(limit, len(self.hidden)))] or ["none"]

    def next_call(self):
        rng = self.rng
        match rng.choice(
            [
                "send",
                "send",
                "batch",
                "receive",
                "receive",
                "receive",
                "delete",
                "deletes",
                "deletes",
                "extend",
                "return",
                "count",
                "set",
                "tag",
                "untag",
                "tags",
                "invalid",
            ]
        ):
            case "send":
                return "send_message", self.message()
            case "batch":
                return "send_message_batch", {
                    "Entries": [{"Id": str(n), **self.message()} for n in range(rng.randrange(4))]
                }
            case "receive":
                return "receive_message", {
                    "MaxNumberOfMessages": rng.randint(1, 10),
                    "MessageSystemAttributeNames": rng.sample(SYSTEM, 2),
                    "MessageAttributeNames": rng.choice([[], ["All"], ["a"], ["B", "c-d"]]),
                }
            case "delete":
                return "delete_message", {"ReceiptHandle": self.release(1)[0]}
            case "deletes":
                return "delete_message_batch", {
                    "Entries": [{"Id": str(n), "ReceiptHandle": body} for n, body in enumerate(self.release(10))]
                }
            case "extend":
                return "change_message_visibility", {
                    "ReceiptHandle": rng.choice(self.hidden or ["none"]),
                    "VisibilityTimeout": 700,
                }
            case "return" if self.hidden:
                return "change_message_visibility_batch", {
                    "Entries": [
                        {"Id": str(n), "ReceiptHandle": body, "VisibilityTimeout": 0}
                        for n, body in enumerate(self.release(10))
                    ]
                }
            case "set":
                name = rng.choice(list(SETTINGS))
                return "set_queue_attributes", {"Attributes": {name: str(rng.choice(SETTINGS[name]))}}
            case "tag":
                return "tag_queue", {"Tags": {rng.choice("abé"): str(rng.randrange(9))}}
            case "untag":
                return "untag_queue", {"TagKeys": [rng.choice("abé")]}
            case "tags":
                return "list_queue_tags", {}
            case "invalid":
                return rng.choice(
                    [
                        ("receive_message", {"MaxNumberOfMessages": 11}),
                        ("receive_message", {"WaitTimeSeconds": 21}),
                        ("get_queue_attributes", {"AttributeNames": ["Colour"]}),
                        ("send_message_batch", {"Entries": [{"Id": "same", **self.message()} for _ in range(2)]}),
                        ("send_message_batch", {"Entries": [{"Id": str(n), **self.message()} for n in range(11)]}),
                    ]
                )
        return "get_queue_attributes", {"AttributeNames": [*COUNTS, *SETTINGS]}


class SequenceTests(unittest.TestCase):
    maxDiff = None

    def test_the_gateway_agrees_with_moto(self):
        with SQSFleet() as fleet:
            gateway = fleet.gateway().client()
            with mock_aws():
                moto = boto3.client("sqs", region_name="us-east-1")
                for seed in range(SEED, SEED + max(REQUESTS // 250, 2)):
                    name = uuid.uuid4().hex + ".fifo" * (seed % 2)
                    self.compare(
                        seed, Sequence(random.Random(seed), seed % 2 == 1), Side(moto, name), Side(gateway, name)
                    )

    def compare(self, seed, sequence, moto, gateway):
        for step in range(250):
            action, parameters = sequence.next_call()
            expected = moto.call(action, **copy.deepcopy(parameters))
            self.assertEqual(
                gateway.call(action, **copy.deepcopy(parameters)),
                expected,
                f"seed {seed}, step {step}: {action} {parameters}",
            )
            if action == "receive_message" and isinstance(expected, dict):
                sequence.hidden += [message["Body"] for message in expected.get("Messages", [])]
