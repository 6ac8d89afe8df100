"""Relays that delay TCP connections, as a link between two sites does. They limit no bandwidth, and lose nothing."""

import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable
from typing import Self


def in_background(work: Callable[..., None], *arguments: object) -> None:
    """Runs work until it is done, or one of its sockets ends."""
    def run() -> None:
        with contextlib.suppress(OSError):
            work(*arguments)

    threading.Thread(target=run, daemon=True).start()


class Distance:
    def __init__(self, round_trip: float) -> None:
        self.delay = round_trip / 2
        self.listeners: list[socket.socket] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def to(self, address: str) -> str:
        """An address that leads to this one with the delay."""
        host, port = address.split(":")
        self.listeners.append(socket.create_server((host, 0)))
        in_background(self.accept, self.listeners[-1], (host, int(port)))
        return f"{host}:{self.listeners[-1].getsockname()[1]}"

    def accept(self, listener: socket.socket, target: tuple[str, int]) -> None:
        while True:
            in_background(self.connect, listener.accept()[0], target)

    def connect(self, near: socket.socket, target: tuple[str, int]) -> None:
        with near, socket.create_connection(target) as far:
            in_background(self.forward, far, near)
            self.forward(near, far)

    def forward(self, source: socket.socket, sink: socket.socket) -> None:
        on_the_way: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def receive() -> None:
            try:
                while data := source.recv(1 << 18):
                    on_the_way.put((time.monotonic() + self.delay, data))
            finally:
                on_the_way.put((0, b""))

        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        in_background(receive)
        for due, data in iter(on_the_way.get, (0, b"")):
            time.sleep(max(0, due - time.monotonic()))
            sink.sendall(data)
        sink.shutdown(socket.SHUT_RDWR)
