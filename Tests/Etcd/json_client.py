"""A client of etcd's API as JSON over HTTP."""

from __future__ import annotations

import base64
import http.client
import json
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any


def b64(text: str) -> str:
    return base64.b64encode(text.encode("latin-1")).decode()


def plain(encoded: str) -> str:
    return base64.b64decode(encoded).decode("latin-1")


def prefix(text: str) -> dict[str, str]:
    return {"key": b64(text), "range_end": b64(text[:-1] + chr(ord(text[-1]) + 1))}


def revision(answer: Any) -> int:
    return int(answer["header"]["revision"])


class Refused(Exception):
    """The server has answered with an error."""


class Client:
    def __init__(self, url: str, certificate: Path | None = None, timeout: float = 60) -> None:
        self.address, self.timeout, self.tls = url.split("//")[1], timeout, None
        if certificate:
            self.tls = ssl.create_default_context(cafile=certificate / "ca.crt")
            if (certificate / "tls.crt").exists():
                self.tls.load_cert_chain(certificate / "tls.crt", certificate / "tls.key")
        self.connection = self.connect()

    def __del__(self) -> None:
        self.connection.close()

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.address, timeout=self.timeout, context=self.tls)
        return http.client.HTTPConnection(self.address, timeout=self.timeout)

    def request(self, method: str, path: str, body: str = "", **headers: str) -> tuple[int, str]:
        try:
            self.connection.request(method, path, body.encode(), headers)
            answer = self.connection.getresponse()
            return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def call(self, path: str, **fields: Any) -> Any:
        status, text = self.request("POST", f"/v3/{path}", json.dumps(fields))
        if status != 200:
            raise Refused(text)
        return json.loads(text)

    def put(self, key: str, value: str = "", **fields: Any) -> int:
        return revision(self.call("kv/put", key=b64(key), value=b64(value), **fields))

    def get(self, key: str, **fields: Any) -> Any:
        return self.call("kv/range", key=b64(key), **fields)

    def metric(self, name: str) -> float:
        lines = self.request("GET", "/metrics")[1].splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith(name))

    def calls(self, code: int) -> float:
        """How many calls have ended with a code."""
        lines = self.request("GET", "/metrics")[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if f'code="{code}"' in line)

    def stream(self, *requests: Any, path: str = "watch", **headers: str) -> Iterator[Any]:
        """The messages of a stream. It connects when the first is asked for."""
        connection = self.connect()
        try:
            connection.request("POST", f"/v3/{path}", "".join(map(json.dumps, requests)).encode(), headers)
            for line in connection.getresponse():
                if not line.endswith(b"\n") or "result" not in (message := json.loads(line)):
                    raise Refused(line.decode())
                yield message["result"]
        finally:
            connection.close()

    def watch(self, **fields: Any) -> Iterator[Any]:
        """The messages of one watch, once it is created."""
        messages = self.stream({"create_request": fields})
        if "created" not in next(messages, ()):
            raise Refused("the watch was not created")
        return messages
