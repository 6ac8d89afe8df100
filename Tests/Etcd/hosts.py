"""Nodes with their gateways, and members of etcd, as processes on this machine."""

import contextlib
import fcntl
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from http.client import HTTPException
from pathlib import Path
from typing import Any, Self, TypeVar

from json_client import Client, Refused

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(os.environ.get("FLOTILLA_BIN", ROOT / ".build/release")).resolve()
# Kubernetes and Vault, which `make etcd-clients` installs.
CLIENTS = Path(os.environ.get("KUBERNETES_BIN", ROOT / ".build/clients/bin")).resolve()
# The system gives none of these to outgoing connections, so a port stays free while its process restarts.
PORTS = iter(random.sample(range(10_000, 20_000), 10_000))
# A test process locks the byte at the offset of each port that it has taken, until it exits. Otherwise another process
# could take the port before its server starts. FreePorts.swift uses the same file.
CLAIMS = os.open(f"/tmp/flotilla-test-ports-{os.getuid()}", os.O_RDWR | os.O_CREAT, 0o600)
# Ends a program even if the test process is killed. The program is part of util-linux.
WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []
Value = TypeVar("Value")
# Gives the address at which other members reach the one that listens on an address.
Way = Callable[[str], str]


def free_address() -> str:
    while True:
        port = next(PORTS)
        with contextlib.suppress(OSError):
            fcntl.lockf(CLAIMS, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
            socket.create_server(("127.0.0.1", port)).close()
            return f"127.0.0.1:{port}"


def until(what: str, check: Callable[[], Value], seconds: float = 60, pause: float = 0.05) -> Value:
    """Returns the first true result. A server that is not there yet counts as false."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            if result := check():
                return result
        except (OSError, HTTPException, Refused) as error:
            last = error
        time.sleep(pause)
    raise AssertionError(f"not within {seconds} seconds: {what} (last error: {last})")


def run(*command: object, text: str = "", status: int = 0) -> str:
    """What a program prints, with its errors if it is expected to fail."""
    ended = subprocess.run(list(map(str, command)), input=text, capture_output=True, text=True, timeout=600)
    assert ended.returncode == status, f"{command} ended with {ended.returncode}: {ended.stdout}{ended.stderr}"
    return ended.stdout + (ended.stderr if status else "")


class Program:
    """A process that can be killed and started again. Its output goes to a file."""

    def __init__(self, command: Sequence[object], log: Path, **options: Any) -> None:
        self.command, self.log, self.options = list(map(str, command)), log, options
        self.start()

    def start(self) -> None:
        with self.log.open("ab") as output:
            self.process = subprocess.Popen(
                [*WITH_PARENT, *self.command], stdin=subprocess.DEVNULL, stdout=output, stderr=output, **self.options)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def suspend(self) -> None:
        """Returns when all threads have stopped. They can still serve requests after the signal has been sent."""
        self.process.send_signal(signal.SIGSTOP)
        assert os.WIFSTOPPED(os.waitpid(self.process.pid, os.WUNTRACED)[1]), self.output()

    def output(self) -> str:
        return self.log.read_text(errors="replace")


class Group:
    """Programs with a temporary folder. As a context, it ends them and removes the folder."""

    def __init__(self, parent: str | None = None) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="flotilla-etcd.", dir=parent))
        self.programs: list[Program] = []
        # For each host, where it serves clients and what runs on it.
        self.urls: list[str] = []
        self.hosts: list[list[Program]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        crashes = [each.output()[-20_000:] for each in self.programs if each.process.poll() in (-4, -6, -11)]
        for program in reversed(self.programs):
            program.kill()
            if failure:
                print(f"--- {program.log.name}\n{program.output()[-1_500:]}")
        shutil.rmtree(self.folder)
        assert not crashes, crashes[0]

    def start(self, name: str, *command: object, **options: Any) -> Program:
        self.programs.append(Program(command, self.folder / f"{name}.log", **options))
        return self.programs[-1]

    def empty_disk(self) -> str:
        """Returns the path of a new file system, whose free space does not depend on the host's disk."""
        place = tempfile.mkdtemp(dir=self.folder)
        mount = 'mount -t tmpfs -o size=2g tmpfs "$0" && echo mounted && exec sleep infinity'
        owner = self.start("disk", "unshare", "-rm" if os.geteuid() else "-m", "sh", "-c", mount, place)
        until("the disk is mounted", lambda: owner.output() == "mounted\n")
        return f"/proc/{owner.process.pid}/root{place}"

    def client(self, host: int = 0) -> Client:
        return Client(self.urls[host])

    def wait(self) -> None:
        until("all hosts serve", lambda: all(self.client(host).get("-") for host in range(len(self.urls))))

    def leader(self) -> int:
        def leading() -> list[int]:
            states = [self.client(host).call("maintenance/status") for host in range(len(self.urls))]
            return [host for host, state in enumerate(states) if state.get("leader") == state["header"]["member_id"]]

        return until("a host leads", leading)[0]

    def kill(self, host: int) -> None:
        for program in self.hosts[host]:
            program.kill()

    def revive(self, host: int) -> None:
        for program in self.hosts[host]:
            if program.process.poll() is not None:
                program.start()


class EtcdHosts(Group):
    def __init__(
        self, count: int = 3, parent: str | None = None, way: Way = str, restore: Sequence[object] = ()
    ) -> None:
        """`restore` has the arguments of `etcdctl snapshot restore`, if the members start from a snapshot."""
        super().__init__(parent)
        own = {f"m{number}": free_address() for number in range(count)}
        peers = {name: f"http://{way(address)}" for name, address in own.items()}
        for name, peer in peers.items():
            url = f"http://{free_address()}"
            self.urls.append(url)
            member = ["--name", name, "--data-dir", self.folder / name, "--initial-advertise-peer-urls", peer,
                      "--initial-cluster", ",".join(map("=".join, peers.items()))]
            if restore:
                run(shutil.which("etcdutl") or "etcdctl", "snapshot", "restore", *restore, *member)
            self.hosts.append([self.start(
                name, "etcd", *member, "--logger=zap", "--log-level=error", "--listen-client-urls", url,
                "--advertise-client-urls", url, "--listen-peer-urls", f"http://{own[name]}")])
        self.wait()


class FlotillaHosts(Group):
    """Each host has a node and a gateway. With the names of clients, everything needs certificates."""

    def __init__(
        self, count: int = 3, parent: str | None = None, flags: Sequence[str] = (), clients: Sequence[str] = (),
        way: Way = str,
    ) -> None:
        super().__init__(parent)
        self.clients = clients
        self.nodes = {f"n{number}": free_address() for number in range(count)}
        self.endpoints = ",".join(self.nodes.values())
        if clients:
            run(BIN / "flotilla", "certs", "create", self.folder / "certs", "--node", ",".join(self.nodes),
                "--client", ",".join(["etcd", *clients]), "--host", "127.0.0.1")
            (self.folder / "access").write_text("client/etcd admin etcd*\n")
            (self.folder / "gateway-access").write_text("".join(f"client/{name} admin *\n" for name in clients))
        ways = {name: way(address) for name, address in self.nodes.items()}
        for name, address in self.nodes.items():
            rights = ["--certs-dir", self.folder / "certs/node" / name, "--access-file", self.folder / "access"]
            peers = [part for other in ways.items() if other[0] != name for part in ("--peer", "=".join(other))]
            node = self.start(name, BIN / "flotilla-node", "--name", name, "--listen", address, *peers,
                              "--advertise", ways[name], "--data-dir", self.folder / name, *(rights if clients else []))
            url, gateway = self.gateway("--home", name, *flags)
            self.urls.append(url)
            self.hosts.append([node, gateway])
        self.wait()

    def gateway(self, *flags: object, address: str = "") -> tuple[str, Program]:
        address = address or free_address()
        if self.clients and not {"--access-file", "--cert-file", "--plain-clients"} & {*flags}:
            flags = (*flags, "--access-file", self.folder / "gateway-access")
        program = self.start(f"gateway-{address}", BIN / "flotilla-etcd", "--listen", address, *self.reach(), *flags)
        until("the gateway listens", lambda: "ready etcd" in program.output())
        has_tls = "--cert-file" in flags or self.clients and "--plain-clients" not in flags
        return f"{'https' if has_tls else 'http'}://{address}", program

    def list_members(self) -> None:
        """Replaces the gateways by ones that have all of them in their settings."""
        urls = {name: f"{self.urls[0].split(':')[0]}://{free_address()}" for name in self.nodes}
        members = ",".join(map("=".join, urls.items()))
        for host, (name, url) in enumerate(urls.items()):
            self.hosts[host][1].kill()
            self.urls[host], self.hosts[host][1] = self.gateway(
                "--home", name, "--members", members, address=url.split("//")[1])
        self.wait()

    def reach(self) -> list[object]:
        return ["--endpoints", self.endpoints, *(["--certs-dir", self.certificate("etcd")] if self.clients else [])]

    def certificate(self, name: str) -> Path:
        return self.folder / "certs/client" / name

    def client(self, host: int = 0) -> Client:
        return Client(self.urls[host], self.certificate(self.clients[0]) if self.clients else None)

    def flotilla(self, *arguments: object) -> str:
        return run(BIN / "flotilla", *arguments, *self.reach(), "--timeout", 30)
