"""Just enough gRPC to hold streams open, stall them, and time their messages. It does not decode headers."""

import socket
import struct
from collections.abc import Iterator
from typing import Any

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW = 0, 1, 3, 4, 6, 8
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


class Connection:
    def __init__(self, url: str, stream_window: int = LARGEST_WINDOW) -> None:
        host, port = url.split("//")[1].split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb", 1 << 20)
        self.last_stream = -1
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

    def open(self, method: str) -> int:
        headers = {":method": "POST", ":scheme": "http", ":path": f"/etcdserverpb.{method}", ":authority": "test",
                   "content-type": "application/grpc", "te": "trailers"}
        self.last_stream += 2
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
        self.frame(HEADERS, self.last_stream, block.encode(), flags=4)
        return self.last_stream

    def send(self, stream: int, fields: dict[int, int | bytes], is_last: bool = False) -> None:
        message = encode(fields)
        self.frame(DATA, stream, struct.pack(">BI", 0, len(message)) + message, flags=is_last)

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
            elif kind == DATA:
                rest = partial.setdefault(stream, bytearray())
                rest += payload
                while len(rest) >= (end := 5 + int.from_bytes(rest[1:5])):
                    yield stream, bytes(rest[5:end])
                    del rest[:end]
