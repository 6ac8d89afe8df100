"""The actions of the SQS gateway."""

import json
from typing import Any

from hosts import BIN, free_address, until
from json_client import Client
from measuring import VALUE, Meter, Row, nodes

TIMES = 50


def calls(table: dict[str, Row], scale: int) -> None:
    """A backlog of 9,000 messages, beside 100 other queues."""
    with nodes() as fleet:
        address = free_address()
        gateway = fleet.start("sqs", BIN / "flotilla-sqs", *fleet.reach(), "--listen", address)
        until("the gateway listens", lambda: "ready sqs" in gateway.output())
        meter, client = Meter(table, fleet, "sqs: "), Client(f"http://{address}")

        def call(action: str, queue: str = "jobs", **fields: Any) -> Any:
            body = json.dumps({"QueueName": queue, "QueueUrl": queue, **fields})
            status, text = client.request("POST", "/", body, **{"X-Amz-Target": f"AmazonSQS.{action}"})
            response = json.loads(text or "{}")
            assert status == 200 and not response.get("Failed"), f"{action}: {text}"
            return response

        def constant(action: str, **fields: Any) -> None:
            meter.measure(action, lambda _: call(action, **fields), times=TIMES, baseline="sqs: SendMessage")

        def linear(action: str, queue: str = "jobs", **fields: Any) -> None:
            meter.measure(action, lambda _: call(action, queue, **fields), is_linear=True)

        def entries(receipts: list[str], **fields: Any) -> list[Any]:
            return [{"Id": f"e{place}", "ReceiptHandle": each, **fields} for place, each in enumerate(receipts)]

        for number in range(100 * scale):
            call("CreateQueue", f"other{number}")
        call("CreateQueue", "dead")
        arn = call("GetQueueAttributes", "dead", AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
        policy = json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 5})
        call("CreateQueue", Attributes={"RedrivePolicy": policy})
        batch = [{"Id": f"e{place}", "MessageBody": VALUE} for place in range(10)]
        for _ in range(900 * scale):
            call("SendMessageBatch", Entries=batch)

        constant("SendMessage", MessageBody=VALUE)
        constant("SendMessageBatch", Entries=batch)
        held: list[list[str]] = []

        def receive(_: int) -> None:
            messages = call("ReceiveMessage", MaxNumberOfMessages=10, VisibilityTimeout=600)["Messages"]
            held.append([message["ReceiptHandle"] for message in messages])

        for name, action in {
            "ReceiveMessage": receive,
            "ChangeMessageVisibility":
                lambda n: call("ChangeMessageVisibility", ReceiptHandle=held[n][0], VisibilityTimeout=900),
            "ChangeMessageVisibilityBatch":
                lambda n: call("ChangeMessageVisibilityBatch", Entries=entries(held[n], VisibilityTimeout=900)),
            "DeleteMessage": lambda n: call("DeleteMessage", ReceiptHandle=held[n][0]),
            "DeleteMessageBatch": lambda n: call("DeleteMessageBatch", Entries=entries(held[n][1:])),
        }.items():
            meter.measure(name, action, times=TIMES, baseline="sqs: SendMessage")
        constant("GetQueueUrl")
        constant("GetQueueAttributes", AttributeNames=["All"])
        constant("SetQueueAttributes", Attributes={"DelaySeconds": "0"})
        constant("TagQueue", Tags={"team": "billing"})
        constant("ListQueueTags")
        constant("UntagQueue", TagKeys=["team"])
        meter.measure("CreateQueue", lambda n: call("CreateQueue", f"new{n}"), times=10)
        meter.measure("DeleteQueue", lambda n: call("DeleteQueue", f"new{n}"), times=10, baseline="sqs: CreateQueue")
        linear("ListQueues")
        linear("ListDeadLetterSourceQueues", "dead")
        linear("StartMessageMoveTask", SourceArn=arn)
        linear("ListMessageMoveTasks", SourceArn=arn)
        linear("PurgeQueue")
