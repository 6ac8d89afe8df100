"""The same loads on three members of etcd, and on three nodes with their gateways."""

import contextlib
import functools
import importlib
import os
import re
import signal
import statistics
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException

from distance import Distance
from grpc_client import Connection, encode
from hosts import EtcdHosts, FlotillaHosts, Group, Program, free_address, until
from json_client import Client, Refused, b64, revision
from timing import WARM_UP_SECONDS

# These have no type annotations.
etcd, processes = importlib.import_module("etcd"), importlib.import_module("processes")
VALUE = b"x" * 256
OBJECT = b"x" * 2_000
Figures = dict[str, float]
Fields = dict[int, int | bytes]
PUT: Fields = {1: b"key", 2: VALUE}
PAGE: Fields = {1: b"key/", 2: b"key0", 3: 500}


def memory(programs: Iterable[Program]) -> float:
    return float(sum(processes.memory_of(each.process.pid) for each in programs))


def cpu(programs: Iterable[Program]) -> float:
    """Reads the clocks that Linux's clock_getcpuclockid gives. They include threads that have ended."""
    return sum(time.clock_gettime(~each.process.pid << 3 | 2) for each in programs)


def load(group: Group, seconds: float, method: str, fields: Fields, in_flight: int, answer_bytes: int = 0,
         warm: threading.Event | None = None) -> Figures:
    """Repeats one request. Each request must create a revision, or receive a response of `answer_bytes`.

    Sets `warm` when the warm-up is over."""
    driver, client, message = etcd.Etcd(), group.client(), encode(fields)
    driver.leader = group.urls[group.leader()]
    driver.load(method, message, in_flight, WARM_UP_SECONDS)
    first, used = revision(client.get("key")), cpu(group.programs)
    if warm:
        warm.set()
    report = driver.load(method, message, in_flight, seconds)
    used, count = cpu(group.programs) - used, report["operations"]
    if answer_bytes:
        assert report["bytes"] > count * answer_bytes, report
    else:
        revisions = revision(client.get("key")) - first
        assert etcd.matches_writes(revisions, count, in_flight), (revisions, count)
    return {"a second": report["throughput"], "p50 ms": report["latency_ms"]["p50"], "cpu µs": used / count * 1e6}


def puts(in_flight: int, group: Group, seconds: float) -> Figures:
    return load(group, seconds, "Put", PUT, in_flight)


def gets(group: Group, seconds: float) -> Figures:
    group.client().put("key", VALUE.decode())
    return load(group, seconds, "Range", {1: b"key"}, 64, len(VALUE))


def pages(group: Group, seconds: float) -> Figures:
    """The first 500 of 10,000 objects, as Kubernetes lists them."""
    fill(group.client(), 10_000, value=OBJECT)
    return load(group, seconds, "Range", PAGE, 4, 500 * len(OBJECT))


def updates(group: Group, seconds: float) -> Figures:
    """Kubernetes' update: compare a revision, and put or else get. One watcher takes each event with the old value.

    h2load repeats one request, so the compare is for any revision above 1."""
    group.client().put("key")
    update: Fields = {1: encode({1: 1, 2: 2, 3: b"key", 6: 1}), 2: encode({2: encode({1: b"key", 2: OBJECT})}),
                      3: encode({1: encode({1: b"key"})})}
    watcher = watching(group.urls[group.leader()], [{1: b"key", 6: True}])
    with contextlib.closing(watcher), ThreadPoolExecutor(1) as pool:
        # The last event has a short old value, so its new one is near the end of its message.
        seen = pool.submit(any, (b"the end" in message[-100:] for _, message in watcher.messages))
        figures = load(group, seconds, "Txn", update, 64)
        for value in ("", "the end"):
            group.client().put("key", value)
        assert seen.result()
    return figures


def failover(how: signal.Signals, group: Group) -> Figures:
    """The leader's host is killed or stopped three times. A client at another host gives each put 50 ms."""
    times: list[float] = []
    for number in range(3):
        leader = group.leader()
        client = Client(group.urls[leader - 1], timeout=0.05)
        until("a put", functools.partial(client.put, "key"))
        start = time.monotonic()
        for program in group.hosts[leader]:
            program.process.send_signal(how)
            os.waitid(os.P_PID, program.process.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        while len(times) == number:
            assert time.monotonic() < start + 60, "there is no new leader"
            with contextlib.suppress(OSError, HTTPException, Refused):
                client.put("key")
                times.append(time.monotonic() - start)
        group.kill(leader)
        group.revive(leader)
        group.wait()
        # A member that has just started votes differently.
        time.sleep(2)
    return {"ms": statistics.median(times) * 1_000}


def neighbour(group: Group, seconds: float) -> Figures:
    """Single puts to a store while another has 1,000 in flight. For etcd the other is a second cluster."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(1) as pool:
        if isinstance(group, FlotillaHosts):
            leader, address = group.leader(), free_address()
            # A killed gateway would remain in the list of members for a minute.
            replaced = group.hosts[leader][1]
            replaced.process.terminate()
            replaced.process.wait()
            group.programs.remove(replaced)
            group.urls[leader], _ = group.gateway("--home", f"n{leader}", "--cluster=etcd", f"--store=quiet={address}")
            quiet = Client(f"http://{address}")
        else:
            quiet = stack.enter_context(EtcdHosts(parent=etcd.DATA)).client()
        quiet.put("key")
        warm, times = threading.Event(), []
        busy = pool.submit(load, group, seconds, "Put", PUT, 1_000, warm=warm)
        busy.add_done_callback(lambda _: warm.set())
        warm.wait()
        # Stop with the load. The other thread then evaluates h2load's output, and would delay this thread.
        end = time.monotonic() + seconds
        while (start := time.monotonic()) < end:
            quiet.put("key", VALUE.decode())
            times.append(time.monotonic() - start)
            time.sleep(0.01)
        return {"p99 ms": sorted(times)[len(times) * 99 // 100] * 1_000, "busy a second": busy.result()["a second"]}


def fill(client: Client, keys: int, rounds: int = 1, value: bytes = VALUE) -> None:
    text = b64(value.decode())
    for start in range(0, keys * rounds, 100):
        names = [b64(f"key/{number % keys:06}") for number in range(start, start + 100)]
        client.call("kv/txn", success=[{"request_put": {"key": name, "value": text}} for name in names])


def history(group: Group) -> Figures:
    """A million puts of 100,000 keys, in transactions of 100, without a compaction."""
    leader = group.leader()
    fill(group.client(leader), 100_000, rounds=10)
    return {"MiB": memory(group.hosts[leader])}


def watching(url: str, requests: Iterable[Fields]) -> Connection:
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


# The rows that run for a given number of seconds.
LOADS: dict[str, Callable[[Group, float], Figures]] = {
    **{f"gateway-put/{number}": functools.partial(puts, number) for number in (1, 64, 1_000)},
    "gateway-get/64": gets, "gateway-page/4": pages, "gateway-update/64": updates,
    **{f"gateway-distant/{number}": functools.partial(puts, number) for number in (1, 1_000)},
    "gateway-neighbour": neighbour,
}
EVENTS: dict[str, Callable[[Group], Figures]] = {
    "gateway-failover": functools.partial(failover, signal.SIGKILL),
    "gateway-silent-host": functools.partial(failover, signal.SIGSTOP),
    "gateway-memory": history, "gateway-fan-out": fan_out, "gateway-idle-watches": idle_watches,
    "gateway-stores": stores,
}
ROWS = [*LOADS, *EVENTS]


def run(row: str, kind: type[EtcdHosts | FlotillaHosts], seconds: float) -> Figures:
    """Runs a row on fresh hosts with default settings, as soon as all hosts serve clients."""
    os.makedirs(etcd.DATA, exist_ok=True)
    with Distance(round_trip=0.03) as far, kind(parent=etcd.DATA, way=far.to if "distant" in row else str) as group:
        figures = LOADS[row](group, seconds) if row in LOADS else EVENTS[row](group)
    etcd.remove_data()
    return figures


def measure(row: str, seconds: float) -> dict[str, Figures]:
    """One pair of runs."""
    return {"etcd": run(row, EtcdHosts, seconds), "flotilla": run(row, FlotillaHosts, seconds)}
