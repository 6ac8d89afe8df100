"""Counts the words in files, with a producer, workers and a dead-letter queue."""

import argparse
import json
import sys
import time
from pathlib import Path
from typing import Any

import boto3  # type: ignore[import-not-found]

JOBS, FAILED = "count-words", "count-words-failed"
ATTEMPTS = 3
RETRY_SECONDS = 1

sqs = boto3.resource("sqs")


def setup() -> None:
    failed = sqs.create_queue(QueueName=FAILED)
    policy = {"deadLetterTargetArn": failed.attributes["QueueArn"], "maxReceiveCount": ATTEMPTS}
    sqs.create_queue(QueueName=JOBS, Attributes={"VisibilityTimeout": "30", "RedrivePolicy": json.dumps(policy)})


def send(files: list[str]) -> None:
    queue = sqs.get_queue_by_name(QueueName=JOBS)
    for file in files:
        queue.send_message(MessageBody=file)


def is_empty(queue: Any) -> bool:
    """Whether no job is waiting, running, or about to be retried."""
    queue.reload()
    return all(queue.attributes[f"ApproximateNumberOfMessages{kind}"] == "0" for kind in ("", "NotVisible"))


def work(until_empty: bool) -> None:
    queue = sqs.get_queue_by_name(QueueName=JOBS)
    while not (until_empty and is_empty(queue)):
        for message in queue.receive_messages(WaitTimeSeconds=1 if until_empty else 20):
            try:
                words = len(Path(message.body).read_text().split())
            except (OSError, UnicodeError) as error:
                print(f"{message.body} has failed: {error}", file=sys.stderr)
                message.change_visibility(VisibilityTimeout=RETRY_SECONDS)
            else:
                print(f"{message.body} has {words} words", flush=True)
                message.delete()


def list_failed() -> None:
    """SQS has no listing, so this receives all failed jobs and then makes them visible again."""
    queue, messages = sqs.get_queue_by_name(QueueName=FAILED), []
    while batch := queue.receive_messages(MaxNumberOfMessages=10):
        messages += batch
    for message in messages:
        print(message.body)
        message.change_visibility(VisibilityTimeout=0)


def retry() -> None:
    source = sqs.get_queue_by_name(QueueName=FAILED).attributes["QueueArn"]
    sqs.meta.client.start_message_move_task(SourceArn=source)
    while (task := sqs.meta.client.list_message_move_tasks(SourceArn=source)["Results"][0])["Status"] == "RUNNING":
        time.sleep(0.2)
    if task["Status"] != "COMPLETED":
        sys.exit(f"not all jobs were returned: {task['FailureReason']}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["setup", "send", "work", "failed", "retry"])
    parser.add_argument("files", nargs="*", help="the files to send")
    parser.add_argument("--until-empty", action="store_true", help="stop working when no job is left")
    options = parser.parse_args()
    if bool(options.files) != (options.command == "send"):
        parser.error("send needs files, and the other commands take none")
    match options.command:
        case "setup":
            setup()
        case "send":
            send(options.files)
        case "work":
            work(options.until_empty)
        case "failed":
            list_failed()
        case "retry":
            retry()


if __name__ == "__main__":
    main()
