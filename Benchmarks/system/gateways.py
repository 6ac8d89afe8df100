"""The same loads on three members of etcd, and on three nodes with their gateways."""

import contextlib
import functools
import importlib
import os
import re
import statistics
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from pathlib import Path

from grpc_client import Connection, encode
from hosts import EtcdHosts, FlotillaHosts, Group, Program, free_address, until
from json_client import Client, Refused, b64, revision

# These have no type annotations.
etcd, processes = importlib.import_module("etcd"), importlib.import_module("processes")
VALUE = b"x" * 256
Figures = dict[str, float]


def memory(programs: Iterable[Program]) -> float:
    return float(sum(processes.memory_of(each.process.pid) for each in programs))


def cpu(programs: Iterable[Program]) -> float:
    threads = [path for each in programs for path in Path(f"/proc/{each.process.pid}/task").glob("*/schedstat")]
    return sum(int(path.read_text().split()[0]) for path in threads) / 1e9


def calls(method: str, in_flight: int, group: Group) -> Figures:
    driver, client = etcd.Etcd(), group.client()
    driver.leader = group.urls[group.leader()]
    client.put("key", VALUE.decode())
    message = encode({1: b"key", 2: VALUE} if method == "Put" else {1: b"key"})
    count = int(driver.load(method, message, in_flight, 1_000 + 200 * in_flight)["throughput"] * 3)
    first, used = revision(client.get("key")), cpu(group.programs)
    report = driver.load(method, message, in_flight, count)
    used = cpu(group.programs) - used
    assert revision(client.get("key")) == first + count if method == "Put" else report["bytes"] > count * len(VALUE)
    return {"a second": report["throughput"], "p50 ms": report["latency_ms"]["p50"], "cpu µs": used / count * 1e6}


def failover(group: Group) -> Figures:
    """The leader's host is killed three times. A client at another host gives each put 50 ms."""
    times: list[float] = []
    for number in range(3):
        leader = group.leader()
        client = Client(group.urls[leader - 1], timeout=0.05)
        until("a put", functools.partial(client.put, "key"))
        start = time.monotonic()
        group.kill(leader)
        while len(times) == number:
            assert time.monotonic() < start + 60, "there is no new leader"
            with contextlib.suppress(OSError, HTTPException, Refused):
                client.put("key")
                times.append(time.monotonic() - start)
        group.revive(leader)
        group.wait()
        # A member that has just started votes differently.
        time.sleep(2)
    return {"ms": statistics.median(times) * 1_000}


def fill(client: Client, keys: int, rounds: int = 1) -> None:
    value = b64(VALUE.decode())
    for start in range(0, keys * rounds, 100):
        names = [b64(f"key/{number % keys:06}") for number in range(start, start + 100)]
        client.call("kv/txn", success=[{"request_put": {"key": name, "value": value}} for name in names])


def history(group: Group) -> Figures:
    """A million puts of 100,000 keys, in transactions of 100, without a compaction."""
    leader = group.leader()
    fill(group.client(leader), 100_000, rounds=10)
    return {"MiB": memory(group.hosts[leader])}


def watching(url: str, requests: Iterable[dict[int, int | bytes]]) -> Connection:
    connection = Connection(url)
    stream = connection.open("Watch/Watch")
    for request in requests:
        connection.send(stream, {1: encode(request)})
        next(connection.messages)
    return connection


def idle_watches(group: Group) -> Figures:
    before = memory(group.hosts[0])
    with contextlib.closing(watching(group.urls[0], ({1: b"key/%d" % n} for n in range(10_000)))) as connection:
        group.client().put("key/9999")
        next(connection.messages)
        return {"KiB each": (memory(group.hosts[0]) - before) * 1_024 / 10_000}


def fan_out(group: Group) -> Figures:
    """1,000 watches on one stream, and 1,000 puts a second for two seconds. Messages are looked at afterwards."""
    url, puts, watches = group.urls[group.leader()], 2_000, 1_000
    watcher, writer = watching(url, [{1: b"key/", 2: b"key0"}] * watches), Connection(url)
    received, start = [], time.monotonic()

    def write() -> None:
        for number in range(puts):
            time.sleep(max(0, start + number / 1_000 - time.monotonic()))
            writer.call("KV/Put", {1: b"key/%04d" % number, 2: VALUE})
        for _ in range(puts):
            next(writer.messages)
        writer.call("KV/Put", {1: b"key/end"})

    with contextlib.closing(watcher), contextlib.closing(writer), ThreadPoolExecutor(1) as pool:
        writing, left = pool.submit(write), watches
        while left:
            message = next(watcher.messages)[1]
            received.append((time.monotonic(), message))
            left -= b"key/end" in message[-32:]
        writing.result()
    events = [(int(number), at) for at, message in received for number in re.findall(rb"key/(\d{4})", message)]
    assert len(events) == puts * watches, len(events)
    delays = sorted(at - start - number / 1_000 for number, at in dict(events).items())
    return {"p99 ms": delays[puts * 99 // 100] * 1_000}


def stores(group: Group) -> Figures:
    """100 stores of 1,000 keys with a put a second each. For etcd, ten stores count ten times."""
    with contextlib.ExitStack() as stack:
        if isinstance(group, FlotillaHosts):
            programs = []
            for name, (node, gateway) in zip(group.nodes, group.hosts, strict=True):
                gateway.kill()
                addresses = [free_address() for _ in range(99)]
                flags = [f"--store=s{number}={address}" for number, address in enumerate(addresses)]
                url, gateway = group.gateway("--home", name, *flags)
                programs += [node, gateway]
            clients = [Client(url), *(Client(f"http://{address}") for address in addresses)]
        else:
            groups = [group, *(stack.enter_context(EtcdHosts(parent=etcd.DATA)) for _ in range(9))]
            programs, clients = [one for each in groups for one in each.programs], [each.client() for each in groups]
        for client in clients:
            fill(client, 1_000)
        start, used, scale = time.monotonic(), cpu(programs), 100 / len(clients)
        for number, client in enumerate(clients * 10):
            client.put("key", VALUE.decode())
            time.sleep(max(0, start + (number + 1) / len(clients) - time.monotonic()))
        share = (cpu(programs) - used) / (time.monotonic() - start)
        return {"MiB": memory(programs) * scale, "% of a core": share * 100 * scale}


ROWS: dict[str, Callable[[Group], Figures]] = {
    "gateway-put/1": functools.partial(calls, "Put", 1), "gateway-put/64": functools.partial(calls, "Put", 64),
    "gateway-get/64": functools.partial(calls, "Range", 64), "gateway-failover": failover, "gateway-memory": history,
    "gateway-fan-out": fan_out, "gateway-idle-watches": idle_watches, "gateway-stores": stores,
}


def measure(row: str) -> dict[str, Figures]:
    """One pair of runs."""
    pair = {}
    for name, kind in (("etcd", EtcdHosts), ("flotilla", FlotillaHosts)):
        os.makedirs(etcd.DATA, exist_ok=True)
        with kind(parent=etcd.DATA) as group:
            # New nodes fill their first log files. That happens once, and is not what is measured.
            time.sleep(3)
            os.sync()
            pair[name] = ROWS[row](group)
        etcd.remove_data()
    return pair
