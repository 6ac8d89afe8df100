"""Just enough gRPC to hold streams open, stall them, and time their messages. Only curl decodes headers."""

import socket
import struct
import subprocess
from collections.abc import Iterator
from typing import Any
from urllib.parse import unquote

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW = 0, 1, 3, 4, 6, 7, 8
LARGEST_WINDOW = 2**31 - 1


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def encode(fields: dict[int, int | bytes]) -> bytes:
    return b"".join(
        varint(number << 3) + varint(value) if isinstance(value, int)
        else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields.items())


def decode(message: bytes) -> dict[int, list[Any]]:
    fields: dict[int, list[Any]] = {}
    position = 0

    def number() -> int:
        nonlocal position
        byte = message[position]
        position += 1
        return byte if byte < 0x80 else byte & 0x7F | number() << 7

    while position < len(message):
        tag, value = number(), number()
        fields.setdefault(tag >> 3, []).append(message[position:position + value] if tag & 7 else value)
        position += value if tag & 7 else 0
    return fields


def path_of(method: str) -> str:
    return f"/{method}" if "." in method else f"/etcdserverpb.{method}"


def framed(message: bytes) -> bytes:
    return struct.pack(">BI", 0, len(message)) + message


def curl(url: str, method: str, fields: dict[int, int | bytes], *headers: str) -> tuple[int, Any]:
    """The code of one call, and its answer or the text of its error."""
    command = ["curl", "-sS", "--http2-prior-knowledge", "--max-time", "60", "--data-binary", "@-", "-D", "/dev/stderr",
               *(f"-H{header}" for header in ("content-type: application/grpc", *headers)), url + path_of(method)]
    ended = subprocess.run(command, input=framed(encode(fields)), capture_output=True)
    found = dict(line.split(": ", 1) for line in ended.stderr.decode().splitlines() if ": " in line)
    code = int(found["grpc-status"])
    return code, unquote(found["grpc-message"]) if code else decode(ended.stdout[5:])


class Connection:
    def __init__(self, url: str, stream_window: int = LARGEST_WINDOW) -> None:
        host, port = url.split("//")[1].split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb", 1 << 20)
        self.last_stream = -1
        self.resets: list[int] = []
        # The last stream and the error of each GOAWAY.
        self.goodbyes: list[tuple[int, ...]] = []
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.frame(SETTINGS, 0, struct.pack(">HI", 4, stream_window))
        self.frame(WINDOW, 0, struct.pack(">I", LARGEST_WINDOW - 65_535))
        self.messages = self.read()
        # The server's settings.
        next(self.messages)

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def frame(self, kind: int, stream: int, payload: bytes, flags: int = 0) -> None:
        self.socket.sendall(struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload)

    def open(self, method: str, more: dict[str, str] | None = None) -> int:
        headers = {":method": "POST", ":scheme": "http", ":path": path_of(method), ":authority": "test",
                   "content-type": "application/grpc", "te": "trailers"} | (more or {})
        self.last_stream += 2
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
        self.frame(HEADERS, self.last_stream, block.encode(), flags=4)
        return self.last_stream

    def send(self, stream: int, fields: dict[int, int | bytes], is_last: bool = False) -> None:
        self.frame(DATA, stream, framed(encode(fields)), flags=is_last)

    def cancel(self, stream: int) -> None:
        self.frame(RESET, stream, struct.pack(">I", 8))

    def call(self, method: str, fields: dict[int, int | bytes]) -> int:
        self.send(self.open(method), fields, is_last=True)
        return self.last_stream

    def read(self) -> Iterator[tuple[int, bytes]]:
        """Each message with its stream."""
        partial: dict[int, bytearray] = {}
        has_settings = False
        while head := self.input.read(9):
            start, flags, stream = struct.unpack(">IBI", head)
            kind, payload = start & 0xFF, self.input.read(start >> 8)
            if kind in (SETTINGS, PING) and not flags:
                self.frame(kind, 0, payload if kind == PING else b"", flags=1)
                if not has_settings:
                    has_settings = True
                    yield 0, b""
            elif kind == RESET:
                self.resets.append(stream)
            elif kind == GOAWAY:
                self.goodbyes.append(struct.unpack(">II", payload[:8]))
            elif kind == DATA:
                rest = partial.setdefault(stream, bytearray())
                rest += payload
                while len(rest) >= (end := 5 + int.from_bytes(rest[1:5])):
                    yield stream, bytes(rest[5:end])
                    del rest[:end]
