"""The calls of the etcd gateway, with etcd as the baseline."""

import os
from collections.abc import Callable
from typing import Any

from hosts import EtcdHosts
from json_client import Client, b64, prefix, revision
from measuring import DATA, VALUE, Meter, Row, nodes

TIMES = 50


def measure_calls(meter: Meter, client: Client, count: int, peer: str | None) -> None:
    def measure(name: str, action: Callable[[int], object], times: int = TIMES, is_linear: bool = False) -> None:
        meter.measure(name, action, times=times, is_linear=is_linear, baseline=peer and peer + name)

    def constant(name: str, path: str, /, **fields: Any) -> None:
        measure(name, lambda _: client.call(path, **fields))

    def linear(name: str, path: str, times: int = 3, /, **fields: Any) -> None:
        measure(name, lambda _: client.call(path, **fields), times, is_linear=True)

    def fill(start: str, keys: int, lease: int = 0) -> None:
        for first in range(0, keys, 100):
            client.call("kv/txn", success=[
                {"request_put": {"key": b64(f"{start}{key:08}"), "value": b64(VALUE), "lease": lease}}
                for key in range(first, min(keys, first + 100))])

    def watch(_: int) -> None:
        messages, seen = client.watch(**users, start_revision=first + 1), 0
        while seen < count:
            seen += len(next(messages).get("events", []))

    users, first = prefix("/users/"), client.put("/first")
    measure("transactions of 100 puts", lambda _: fill("/users/", count), 1, is_linear=True)
    measure("watch of the history", watch, 1, is_linear=True)
    measure("watch, created and cancelled", lambda _: client.watch(**users))
    one = b64("/users/00000007")
    constant("put", "kv/put", key=one, value=b64(VALUE))
    constant("range, one key", "kv/range", key=one)
    constant("range, old revision", "kv/range", key=one, revision=first + 1)
    constant("txn", "kv/txn", compare=[{"key": one, "target": "VERSION", "result": "GREATER"}],
             success=[{"request_put": {"key": one}}])
    linear("range", "kv/range", **users)
    linear("range, 10 keys", "kv/range", **users, limit=10)
    linear("range, count", "kv/range", **users, count_only=True)
    linear("range, keys only", "kv/range", **users, keys_only=True)
    linear("range, newest key", "kv/range", **users, limit=1, sort_target="MOD", sort_order="DESCEND")
    measure("delete, one key", lambda n: client.call("kv/deleterange", key=b64(f"/users/{n:08}")))

    leases = count // 10
    for lease in range(leases):
        client.call("lease/grant", TTL=3_600, ID=1_000 + lease)
    measure("lease grant", lambda n: client.call("lease/grant", TTL=3_600, ID=n + 1))
    constant("lease keep-alive", "lease/keepalive", ID=1)
    constant("lease time to live", "lease/timetolive", ID=1)
    linear("lease list", "lease/leases")
    keys: list[Any] = []
    measure("lock", lambda n: keys.append(client.call("lock/lock", name=b64(f"lock{n}"), lease=1)["key"]))
    measure("unlock", lambda n: client.call("lock/unlock", key=keys[n]))
    leaders: list[Any] = []
    measure("campaign",
            lambda n: leaders.append(client.call("election/campaign", name=b64(f"e{n}"), lease=1)["leader"]))
    measure("proclaim", lambda n: client.call("election/proclaim", leader=leaders[n], value=b64("new")))
    constant("election leader", "election/leader", name=b64("e0"))
    measure("observe", lambda _: next(client.stream({"name": b64("e0")}, path="election/observe")))
    measure("resign", lambda n: client.call("election/resign", leader=leaders[n]))
    measure("lease revoke", lambda n: client.call("lease/revoke", ID=n + 1))
    fill("/leased/", leases, lease=1_000)
    linear("lease time to live, with keys", "lease/timetolive", ID=1_000, keys=True)
    linear("lease revoke, with keys", "lease/revoke", 1, ID=1_000)

    constant("status", "maintenance/status")
    constant("alarm", "maintenance/alarm")
    constant("member list", "cluster/member/list")
    measure("snapshot", lambda _: list(client.stream({}, path="maintenance/snapshot")), 1, is_linear=True)
    linear("delete, all keys", "kv/deleterange", 1, **users)
    linear("compaction", "kv/compaction", 1, revision=revision(client.get("/first")), physical=True)
    linear("defragment", "maintenance/defragment", 1)


def calls(table: dict[str, Row], scale: int) -> None:
    """5,000 keys and 500 leases."""
    os.makedirs(DATA, exist_ok=True)
    with EtcdHosts(parent=DATA) as etcd:
        measure_calls(Meter(table, etcd, "etcd: "), etcd.client(etcd.leader()), 5_000 * scale, None)
    with nodes(keeps_gateways=True) as fleet:
        measure_calls(Meter(table, fleet, "gateway: "), fleet.client(fleet.leader()), 5_000 * scale, "etcd: ")
