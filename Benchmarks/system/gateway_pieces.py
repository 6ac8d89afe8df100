"""Runs calls through a whole gateway under callgrind. Its node runs at full speed."""

import contextlib
import os
import socket
from collections.abc import Sequence

import gateways
from grpc_client import Connection
from hosts import BIN, FlotillaHosts, free_address, run, until

# How many calls the shorter run of each piece has.
CALLS = {"gateway-put": 6_400, "gateway-page": 100}
# valgrind 3.19 writes to the mask that libdispatch passes, which is read-only.
SHIM = "int pause(void); int sigsuspend(const void *mask) { return pause(); }"


def serve(piece: str, count: int, valgrind: Sequence[str]) -> None:
    with FlotillaHosts(1) as hosts:
        gateways.fill(hosts.client(), 1_000, value=gateways.OBJECT)
        address, shim = free_address(), hosts.folder / "shim.so"
        run("clang", "-shared", "-x", "c", "-o", shim, "-", text=SHIM)
        # valgrind gives up on what the compiler writes for debuggers.
        run("objcopy", "--strip-debug", BIN / "flotilla-etcd", hosts.folder / "gateway")
        gateway = hosts.start("counted", *valgrind, hosts.folder / "gateway", "--listen", address, *hosts.reach(),
                              env=os.environ | {"LD_PRELOAD": str(shim), "SWIFT_DETERMINISTIC_HASHING": "1"})
        until("it serves", lambda: "is served" in gateway.output())
        # Single puts would take so long that the gateway's timers showed in the count.
        method, fields, batch, least = ("Put", gateways.PUT, 64, 1) if piece == "gateway-put" else (
            "Range", gateways.PAGE, 1, 1_000_000)
        with contextlib.closing(Connection(f"http://{address}")) as connection:
            for _ in range(count // batch):
                connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
                streams = [connection.call(f"KV/{method}", fields) for _ in range(batch)]
                connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
                assert all(len(next(connection.messages)[1]) >= least for _ in streams)
        gateway.process.terminate()
        assert gateway.process.wait(60) == 0
