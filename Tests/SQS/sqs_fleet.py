"""Nodes with SQS gateways, and clients for them."""

import http.client
import json
import re
import secrets
import urllib.request
from collections.abc import Callable
from typing import Any

import boto3  # type: ignore[import-not-found]
from botocore.auth import SigV4Auth  # type: ignore[import-not-found]
from botocore.awsrequest import AWSRequest  # type: ignore[import-not-found]
from botocore.config import Config  # type: ignore[import-not-found]
from botocore.credentials import Credentials  # type: ignore[import-not-found]
from botocore.exceptions import ClientError  # type: ignore[import-not-found]
from hosts import BIN, free_address, until
from nodes import Nodes

# The IDs of the access keys, and their tenants.
TENANTS = {"main": "", "shop": "shop", "bank": "bank"}
SECRETS = {key: secrets.token_hex(20) for key in TENANTS}
NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"


def error_of(call: Callable[..., object], **parameters: object) -> str | None:
    """The code of the error with which a call fails."""
    try:
        call(**parameters)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return None


def bodies(response: dict[str, Any]) -> list[str]:
    return [message["Body"] for message in response.get("Messages", [])]


class Gateway:
    def __init__(self, fleet: Nodes, *flags: object) -> None:
        self.address, self.pages = free_address(), free_address()
        self.url = f"http://{self.address}"
        self.program = fleet.start(
            f"sqs-{self.address}", BIN / "flotilla-sqs", "--endpoints", fleet.endpoints, "--listen", self.address,
            "--metrics-listen", self.pages, *flags)
        until("the gateway listens", lambda: "ready sqs" in self.program.output())

    def client(self, key: str = "main", secret: str = "", **options: Any) -> Any:
        """A boto3 client that neither retries nor validates, so that tests see what the gateway responds."""
        return boto3.client(
            "sqs", **{"endpoint_url": self.url} | options, region_name="us-east-1", aws_access_key_id=key,
            aws_secret_access_key=secret or SECRETS[key],
            config=Config(retries={"total_max_attempts": 1}, parameter_validation=False, max_pool_connections=100))

    def signed(self, action: str, body: bytes, key: str = "main", path: str = "/") -> dict[str, str]:
        """The headers of a request, as botocore signs them."""
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
        request = AWSRequest("POST", self.url + path, headers, body)
        SigV4Auth(Credentials(key, SECRETS[key]), "sqs", "us-east-1").add_auth(request)
        return dict(request.headers)

    def connect(self) -> http.client.HTTPConnection:
        return http.client.HTTPConnection(self.address, timeout=60)

    def begin(self, action: str, key: str = "main", **parameters: object) -> http.client.HTTPConnection:
        """Sends a request on a new connection, without reading the response."""
        connection, body = self.connect(), json.dumps(parameters).encode()
        connection.request("POST", "/", body, self.signed(action, body, key))
        return connection

    def post(self, body: bytes, headers: dict[str, str], path: str = "/") -> tuple[int, str]:
        """Returns the status and the error code of a response."""
        connection = self.connect()
        connection.request("POST", path, body, headers)
        response = connection.getresponse()
        response.read()
        connection.close()
        return response.status, response.getheader("x-amzn-query-error", "").split(";")[0]

    def metrics(self) -> str:
        with urllib.request.urlopen(f"http://{self.pages}/metrics") as page:
            return str(page.read().decode())

    def metric(self, name: str) -> float:
        return float(re.findall(rf"^flotilla_sqs_{name} (\S+)$", self.metrics(), re.MULTILINE)[0])


class SQSFleet(Nodes):
    """Three nodes, and a file with the access keys of TENANTS."""

    def __init__(self) -> None:
        super().__init__(command_bytes=2 << 20)
        self.keys = self.folder / "access-keys"
        self.keys.touch(0o600)
        self.keys.write_text("".join(f"{key} {SECRETS[key]} {tenant}\n" for key, tenant in TENANTS.items()))

    def gateway(self, *flags: object) -> Gateway:
        return Gateway(self, "--access-keys-file", self.keys, *flags)
