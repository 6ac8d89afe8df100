"""Three Erlang nodes with RabbitMQ's Ra on this machine, and a client in a fourth. Their code is in Benchmarks/ra."""

import contextlib
import importlib
import json
import os
import resource
import secrets
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

from timing import WARM_UP_SECONDS

# These two have no annotations, and an import statement would have mypy check them along with this file.
fleet = importlib.import_module("fleet")
processes = importlib.import_module("processes")

SOURCES = Path(processes.ROOT, "Benchmarks/ra")
BUILD = Path(processes.ROOT, ".build/ra")
# The broker's package has Ra among its plugins.
PACKAGES = ["rabbitmq-server=4.2.5", "erlang=27"]
LIBRARIES = ["ra", "aten", "gen_batch_server", "seshat"]
# As RabbitMQ runs Ra: idle schedulers don't spin, which would count as processor time, and much may wait to be sent.
MACHINE_FLAGS = ["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none", "+zdbbl", "128000"]
# These two are the defaults of `flotilla bench`.
KEYS = 10_000
VALUE_SIZE = 256
# A cluster releases its log after so many bytes of values, which is Flotilla's default snapshot-interval-bytes.
RELEASE_BYTES = 64 << 20


class Unavailable(Exception):
    """Ra can't be run. The message says what is missing."""


def install() -> Path:
    """Returns the environment below .build, which is installed first unless it is complete."""
    prefix = BUILD / "environment"
    installed = prefix / "installed"
    if installed.exists() and installed.read_text().split() == PACKAGES:
        return prefix
    if not shutil.which("micromamba"):
        raise Unavailable(
            "micromamba is missing. Install it, or set RA_ENVIRONMENT to an environment with conda-forge's "
            + " and ".join(PACKAGES)
        )
    print(f"installing {' '.join(PACKAGES)} from conda-forge into {prefix}", file=sys.stderr)
    shutil.rmtree(prefix, ignore_errors=True)
    command = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(prefix)]
    command += ["--override-channels", "--channel", "conda-forge", *PACKAGES]
    if subprocess.run(command, stdout=sys.stderr, check=False).returncode != 0:
        raise Unavailable(f"micromamba could not install {' '.join(PACKAGES)}")
    installed.write_text(" ".join(PACKAGES))
    return prefix


class Environment:
    """Erlang, Ra, and the benchmark's modules compiled for them."""

    def __init__(self) -> None:
        named = os.environ.get("RA_ENVIRONMENT")
        self.prefix = Path(named).resolve() if named else install()
        self.erl = self.find("bin/erl")
        libraries = [self.find(f"lib/rabbitmq/plugins/{name}-[0-9]*/ebin") for name in LIBRARIES]
        otp = self.find("lib/erlang/releases/*/OTP_VERSION").read_text().strip()
        if int(otp.split(".")[0]) < 27:
            raise Unavailable(f"{self.prefix} has OTP {otp}, and the client needs 27 or later")
        self.version = f"Ra {libraries[0].parent.name.removeprefix('ra-')}, OTP {otp}"
        modules = BUILD / "modules"
        modules.mkdir(parents=True, exist_ok=True)
        self.paths = [part for path in [*libraries, modules] for part in ("-pa", str(path))]
        command = [str(self.find("bin/erlc")), *self.paths, "-o", str(modules)]
        command += [source.name for source in SOURCES.glob("*.erl")]
        if subprocess.run(command, cwd=SOURCES, stdout=sys.stderr, check=False).returncode != 0:
            raise Unavailable(f"the sources in {SOURCES} don't compile with {self.version}")

    def find(self, pattern: str) -> Path:
        found = list(self.prefix.glob(pattern))
        if len(found) != 1:
            raise Unavailable(f"{self.prefix} has {'more than one' if found else 'no'} {pattern}")
        return found[0]

    def command(self, name: str, module: str, argument: str, *flags: str) -> list[str]:
        """Runs a module's `main` in a node that needs no epmd and listens on loopback only."""
        # Erlang reads the cookie from its home. On the command line every user of the machine could see it.
        command = ["env", f"HOME={os.path.abspath(fleet.DATA)}", "ERL_CRASH_DUMP_SECONDS=0", str(self.erl)]
        command += [*MACHINE_FLAGS, "-noinput", *self.paths, "-name", name, "-start_epmd", "false"]
        command += ["-epmd_module", "bench_ports", "-kernel", "inet_dist_use_interface", "{127,0,0,1}"]
        return [*command, *flags, "-s", module, "main", "-extra", argument]


class Ra:
    """Three fresh nodes; as a context they are stopped at the end, and their data removed."""

    def __init__(self, environment: Environment) -> None:
        self.environment = environment
        self.names = [f"n{number}-{port}@127.0.0.1" for number, port in enumerate(processes.free_ports(3), 1)]
        self.nodes: list[Any] = []

    def __enter__(self) -> "Ra":
        data = Path(fleet.DATA)
        shutil.rmtree(data, ignore_errors=True)
        data.mkdir(parents=True)
        try:
            cookie = data / ".erlang.cookie"
            cookie.touch(mode=0o600)
            cookie.write_text(secrets.token_hex(32))
            most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
            for number, name in enumerate(self.names, 1):
                command = self.environment.command(name, "bench_node", str(data / f"n{number}"))
                self.nodes.append(processes.Process(command, data / f"n{number}.log"))
                # Each member may hold segments open, and the usual limit is 1,024 files.
                with contextlib.suppress(ProcessLookupError):
                    resource.prlimit(self.nodes[-1].pid, resource.RLIMIT_NOFILE, (most_files, most_files))
            for node in self.nodes:
                node.when("ready ")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()
        fleet.remove_data()

    def bench(self, clusters: int, in_flight: int, seconds: float) -> dict[str, Any]:
        """Starts the clusters, and reports of puts what `flotilla bench` does. Fails unless all were applied."""
        plan = {
            "clusters": clusters,
            "in_flight": in_flight,
            "lanes": min(in_flight, 4),
            "keys": KEYS,
            "value_size": VALUE_SIZE,
            "release_every": RELEASE_BYTES // VALUE_SIZE,
            "warm_up": WARM_UP_SECONDS,
            "seconds": seconds,
        }
        argument = json.dumps(plan | {"nodes": self.names})
        command = self.environment.command("client-0@127.0.0.1", "bench_client", argument, "-dist_listen", "false")
        with processes.Usage(node.pid for node in self.nodes) as usage:
            client = subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=processes.end_with_parent
            )
            try:
                with processes.Usage([client.pid]) as own:
                    output, errors = client.communicate(timeout=seconds + 600)
            finally:
                client.kill()
                client.wait()
        if client.returncode != 0:
            logs = [node.lines()[-5:] for node in self.nodes]
            raise RuntimeError(f"Ra's client: {errors.strip() or output.strip()}\nthe nodes' last lines: {logs}")
        report: dict[str, Any] = json.loads(output.splitlines()[-1])
        # The client tells the time by the system's clock, and the samples have that of the monotonic one.
        report["began"] += time.monotonic_ns() - time.time_ns()
        window = report["began"], report["began"] + int(seconds * 1e9)
        millions = report["operations"] / 1e6
        report["throughput"] = report["operations"] / seconds
        report["cpu_s_per_million"] = usage.between(*window) / millions
        report["client_cpu_s_per_million"] = own.between(*window) / millions
        report["memory_mib"] = max(node.memory("VmHWM") for node in self.nodes)
        report["erl_flags"] = " ".join([*MACHINE_FLAGS, *os.environ.get("ERL_FLAGS", "").split()])
        return report | plan | {"mix": "put"}
