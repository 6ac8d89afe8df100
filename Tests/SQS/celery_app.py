"""The Celery application of test_sqs_faults."""

import os

from celery import Celery  # type: ignore[import-not-found]

app = Celery("celery_app", broker=os.environ["BROKER"])
app.conf.broker_transport_options = {
    "region": "us-east-1", "is_secure": False, "visibility_timeout": 5, "wait_time_seconds": 1, "polling_interval": 0.1}
app.conf.task_acks_late = True
app.conf.worker_prefetch_multiplier = 20


@app.task(name="record")  # type: ignore[untyped-decorator]
def record(number: int) -> None:
    with open(os.environ["RESULTS"], "a") as file:
        file.write(f"{number}\n")
