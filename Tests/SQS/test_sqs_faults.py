"""Celery and a FIFO queue keep working while nodes and SQS gateways are killed."""

import collections
import itertools
import os
import random
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import BotoCoreError, ClientError
from celery import Celery
from hosts import until
from kombu.exceptions import OperationalError
from sqs_fleet import SECRETS, SQSFleet, error_of

TASKS = int(os.environ.get("FLOTILLA_TEST_TASKS", 200))
GROUPS = "abcd"
HIDDEN_SECONDS = 3
Delivery = collections.namedtuple("Delivery", "group number count asked answered")


def despite_faults(call):
    """Returns the call's result, or None if it has failed in a way that a fault explains."""
    try:
        return call()
    except (BotoCoreError, OperationalError):
        return None
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 503 or "has expired" in str(error), error
        return None


class FaultTests(unittest.TestCase):
    def test_nothing_is_lost_repeated_early_or_reordered(self):
        with SQSFleet() as self.fleet, ThreadPoolExecutor(8) as pool:
            self.gateways = [self.fleet.gateway(), self.fleet.gateway()]
            self.clients = [gateway.client() for gateway in self.gateways]
            self.clients[0].create_queue(QueueName="ordered.fifo", Attributes={"FifoQueue": "true"})
            self.deliveries, self.deleted, self.progress = [], {}, 0
            self.has_ended = threading.Event()
            results = self.fleet.folder / "results"
            results.touch()
            broker = f"sqs://main:{SECRETS['main']}@{self.gateways[0].address}"
            self.fleet.start(
                "worker",
                "celery",
                "--app",
                "celery_app",
                "worker",
                "--concurrency",
                2,
                env=os.environ | {"BROKER": broker, "RESULTS": str(results)},
            )
            try:
                producers = [pool.submit(self.send_tasks, broker), pool.submit(self.send_in_order)]
                consumers = [pool.submit(self.consume, random.Random(seed)) for seed in range(3)]
                kills = self.kill_until(lambda: all(each.done() for each in producers))
                for producer in producers:
                    producer.result()
                self.wait_while_growing("all tasks have run", lambda: len(set(results.read_text().split())))
                self.wait_while_growing(
                    "all messages are delivered", lambda: len({each.number for each in self.deliveries})
                )
            finally:
                self.has_ended.set()
            for consumer in consumers:
                consumer.result()
            print(f"{TASKS} tasks and messages, {kills} kills", end=" ", flush=True)
            self.check_deliveries()

    def test_a_minority_of_the_nodes_gives_no_list_of_queues(self):
        with SQSFleet() as fleet:
            sqs = fleet.gateway().client()
            url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
            fleet.nodes["n1"].kill()
            self.assertEqual(sqs.list_queues()["QueueUrls"], [url])
            fleet.nodes["n2"].kill()
            self.assertEqual(error_of(sqs.list_queues), "ServiceUnavailable")

    def wait_while_growing(self, what, count):
        while (reached := count()) < TASKS:
            until(f"{what}, and not only {reached}", lambda: count() > reached)

    def kill_until(self, is_done):
        """Kills the queue's leader, a gateway, another node and the other gateway in turn."""
        for kills in itertools.count():
            before = self.progress
            until(
                "the producers make progress",
                lambda before=before: self.progress > before + TASKS // 40 + 30 or is_done(),
            )
            if is_done():
                self.assertGreaterEqual(kills, 2)
                return kills
            if kills % 2:
                program = self.gateways[kills // 2 % 2].program
                program.kill()
                starts = program.output().count("ready sqs")
                program.start()
                until(
                    "the gateway listens",
                    lambda program=program, starts=starts: program.output().count("ready sqs") > starts,
                )
            else:
                cluster = "celery" if kills % 4 else "ordered.fifo"
                name = self.fleet.flotilla(f"leader --wait --cluster {cluster}").strip().split("@")[1]
                self.fleet.restart(name)
                self.fleet.wait_for(name)

    def repeat(self, call):
        until("a request succeeds", lambda: self.has_ended.is_set() or despite_faults(call))
        self.progress += 1

    def send_tasks(self, broker):
        app = Celery(broker=broker)
        app.conf.broker_transport_options = {"region": "us-east-1", "is_secure": False, "visibility_timeout": 5}
        for number in range(TASKS):
            self.repeat(lambda number=number: app.send_task("record", [number]))

    def send_in_order(self):
        for number in range(TASKS):
            self.repeat(
                lambda number=number: random.choice(self.clients).send_message(
                    QueueUrl="ordered.fifo",
                    MessageBody=str(number),
                    MessageDeduplicationId=str(number),
                    MessageGroupId=GROUPS[number % len(GROUPS)],
                )
            )

    def consume(self, rng):
        while not self.has_ended.is_set():
            asked, client = time.time(), rng.choice(self.clients)
            response = despite_faults(
                lambda client=client: client.receive_message(
                    QueueUrl="ordered.fifo",
                    MaxNumberOfMessages=5,
                    VisibilityTimeout=HIDDEN_SECONDS,
                    WaitTimeSeconds=1,
                    AttributeNames=["All"],
                )
            )
            messages, answered = (response or {}).get("Messages", []), time.time()
            # A worker must not go on to a group's next message unless it has deleted the previous one.
            for message in messages:
                number, attributes = int(message["Body"]), message["Attributes"]
                self.deliveries.append(
                    Delivery(
                        attributes["MessageGroupId"],
                        number,
                        int(attributes["ApproximateReceiveCount"]),
                        asked,
                        answered,
                    )
                )
                if not despite_faults(
                    lambda message=message: rng.choice(self.clients).delete_message(
                        QueueUrl="ordered.fifo", ReceiptHandle=message["ReceiptHandle"]
                    )
                ):
                    break
                self.deleted.setdefault(number, time.time())

    def check_deliveries(self):
        by_number = collections.defaultdict(list)
        for delivery in sorted(self.deliveries, key=lambda each: each.count):
            by_number[delivery.number].append(delivery)
            self.assertLess(
                delivery.asked, self.deleted.get(delivery.number, float("inf")), "a deleted message returned"
            )
        for deliveries in by_number.values():
            for earlier, later in itertools.pairwise(deliveries):
                self.assertLess(earlier.count, later.count, "a message was added twice")
                self.assertGreaterEqual(
                    later.answered, earlier.asked + HIDDEN_SECONDS, "a hidden message was delivered"
                )
        for group in GROUPS:
            first_seen = list(dict.fromkeys(each.number for each in self.deliveries if each.group == group))
            self.assertEqual(first_seen, list(range(GROUPS.index(group), TASKS, len(GROUPS))))
