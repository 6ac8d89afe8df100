"""Runs calls through a whole gateway under callgrind, one at a time. Its node runs at full speed."""

import contextlib
import os
from collections.abc import Sequence

import gateways
from grpc_client import Connection
from hosts import BIN, FlotillaHosts, free_address, run, until

# How many calls the shorter run of each piece has.
CALLS = {"gateway-put": 2_000, "gateway-page": 100}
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
        method, fields, least = ("Put", gateways.PUT, 1) if piece == "gateway-put" else ("Range", gateways.PAGE, 10**6)
        with contextlib.closing(Connection(f"http://{address}")) as connection:
            for _ in range(count):
                connection.call(f"KV/{method}", fields)
                assert len(next(connection.messages)[1]) >= least
        gateway.process.terminate()
        assert gateway.process.wait(60) == 0
