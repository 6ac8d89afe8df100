"""A fleet of node processes, and the shell of its operator."""

import json
import os
import shutil
from collections.abc import Sequence
from typing import Any

from hosts import BIN, Group, Program, free_address, run, until


class Nodes(Group):
    """The nodes n1, n2 and so on, with one letter of `zones` each."""

    def __init__(self, zones: str = "aaa", flags: Sequence[object] = (), command_bytes: int = 1 << 20) -> None:
        super().__init__()
        self.addresses = {f"n{number + 1}": free_address() for number in range(len(zones))}
        self.endpoints = ",".join(self.addresses.values())
        self.nodes: dict[str, Program] = {}
        peers = [part for peer in self.addresses.items() for part in ("--peer", "=".join(peer))]
        for zone, (name, address) in zip(zones, self.addresses.items(), strict=True):
            self.nodes[name] = self.start(
                name, BIN / "flotilla-node", "--name", name, "--listen", address, "--data-dir", self.folder / name,
                "--zone", zone, "--wal-max-size-bytes", 8 * command_bytes, "--command-max-bytes", command_bytes,
                *peers, *flags)
        for name in self.nodes:
            self.wait_for(name)

    def shell(self, script: str, status: int = 0) -> str:
        return run("env", "-C", self.folder, f"PATH={BIN}:{os.environ['PATH']}", f"FLOTILLA_ENDPOINTS={self.endpoints}",
                   "sh", "-ec", script, status=status)

    def flotilla(self, line: str, status: int = 0) -> str:
        return self.shell(f"flotilla {line}" + ("" if "--timeout" in line else " --timeout 30"), status)

    def json(self, line: str) -> Any:
        return json.loads(self.flotilla(f"{line} --output json"))

    def wait_for(self, name: str) -> None:
        self.flotilla(f"node ready --wait --endpoints {self.addresses[name]}")

    def peers(self, name: str) -> set[str]:
        """The nodes to which a node is connected."""
        return {peer["name"] for peer in self.json(f"overview --node {name}")["peers"] if peer["up"]}

    def wait_for_connections(self) -> None:
        until("all nodes are connected", lambda: all(self.peers(name) | {name} == {*self.nodes} for name in self.nodes))

    def create(self, name: str, options: str = "") -> None:
        """Starts a cluster with one key, and waits until the fleet has its catalogue."""
        self.flotilla(f"cluster start {name} {options}")
        self.flotilla(f"put /key {name} --cluster {name}")
        until("the fleet is founded", lambda: all("belongs to fleet" in node.output() for node in self.nodes.values()))

    def has_key(self, name: str) -> bool:
        return self.flotilla(f"get /key --cluster {name}") == f"{name}\n"

    def voters(self, name: str) -> list[str]:
        rows = [line.split("\t") for line in self.flotilla(f"member list --cluster {name}").splitlines()]
        return sorted(row[0].split("@")[1] for row in rows if "voter" in row)

    def restart(self, name: str) -> None:
        """Waits until the node listens, but not until it is ready."""
        node = self.nodes[name]
        node.kill()
        before = node.output().count(f"ready {name}")
        node.start()
        until(f"{name} listens", lambda: node.output().count(f"ready {name}") > before)

    def replace_disks(self, *names: str) -> None:
        for name in names:
            self.nodes[name].kill()
            shutil.rmtree(self.folder / name)
        for name in names:
            self.restart(name)
