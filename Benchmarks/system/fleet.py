"""Nodes on this machine, with their data on its disk."""
import contextlib, json, os, shutil, subprocess, time
from collections.abc import Iterable

from processes import ROOT, Process, Usage, end_with_parent, free_ports, written_bytes

BIN = os.environ.get("FLOTILLA_BIN", os.path.join(ROOT, ".build/release"))
DATA = os.environ.get("FLOTILLA_DATA", os.path.join(ROOT, ".bench"))


def remove_data():
    """Removes the data of a run. The disk forgets it now, and not beside what is measured next."""
    shutil.rmtree(DATA, ignore_errors=True)
    os.sync()


class Fleet:
    """A fresh fleet; as a context it is stopped at the end, and its data removed. With `tls` it requires certificates.

    The nodes have the default settings, except for `flags`.
    """

    def __init__(self, flags=(), tls=False, count=3):
        self.tls = tls
        ports = os.environ.get("FLOTILLA_PORTS", "").split()[:count] or free_ports(count)
        self.addresses = {"n%d" % (place + 1): "127.0.0.1:%s" % port for place, port in enumerate(ports)}
        self.endpoints = ",".join(self.addresses.values())
        self.flags = list(flags) + os.environ.get("FLOTILLA_NODE_FLAGS", "").split()
        self.nodes = {}

    def __enter__(self):
        shutil.rmtree(DATA, ignore_errors=True)
        os.makedirs(DATA)
        try:
            if self.tls:
                subprocess.run([os.path.join(BIN, "flotilla"), "certs", "create", os.path.join(DATA, "certs"), "--node",
                                ",".join(self.addresses), "--client", "bench"], capture_output=True, check=True)
            for name in self.addresses:
                self.start(name)
            for node in self.nodes.values():
                node.when("ready ")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            node.kill()
        remove_data()

    def start(self, name):
        """Starts a node, for the first time or again."""
        command = [os.path.join(BIN, "flotilla-node"), "--name", name, "--listen", self.addresses[name]]
        command += ["--data-dir", os.path.join(DATA, name), *self.certificates("node", name)]
        for other, address in self.addresses.items():
            if other != name:
                command += ["--peer", "%s=%s" % (other, address)]
        self.nodes[name] = Process(command + self.flags, os.path.join(DATA, name + ".log"))
        return self.nodes[name]

    def certificates(self, kind, name):
        """The flags that give a node or a client its certificates."""
        return ["--certs-dir", os.path.join(DATA, "certs", kind, name)] if self.tls else []

    def command(self, *arguments):
        return [os.path.join(BIN, "flotilla"), *map(str, arguments), "--timeout", "60", "--endpoints",
                self.endpoints, *self.certificates("client", "bench")]

    def run(self, *arguments, expected=(0,)):
        """What `flotilla` prints, as text."""
        ended = subprocess.run(self.command(*arguments), capture_output=True, text=True, timeout=600)
        if ended.returncode not in expected:
            raise RuntimeError("flotilla %s: %s" % (" ".join(map(str, arguments)), ended.stderr.strip()))
        return ended.stdout

    def start_cluster(self, name, machine, count=None):
        members = ["--machine", machine, "--members", ",".join(self.addresses)]
        self.run("cluster", "start", name, *members, *(["--count", count] if count else []))

    def import_keys(self, cluster, count):
        """Puts so many keys with values of 256 bytes."""
        self.import_named(cluster, (b"key-%07d" % key for key in range(count)))

    def import_named(self, cluster: str, keys: Iterable[bytes]) -> None:
        """Puts these keys with values of 256 bytes."""
        importer = subprocess.Popen(self.command("import", "-", "--cluster", cluster), stdin=subprocess.PIPE,
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        for key in keys:
            importer.stdin.write(b"%s\t%s\n" % (key, b"x" * 256))
        importer.stdin.close()
        if importer.wait() != 0:
            raise RuntimeError("the import has failed")

    def leader(self, name):
        """The name of the node that leads a cluster."""
        return self.run("leader", "--wait", "--cluster", name).strip().split("@")[1]

    def await_files(self, count, limit=120):
        """Waits until every node has `count` write-ahead log files."""
        until = time.monotonic() + limit
        for name in self.addresses:
            directory = os.path.join(DATA, name, "wal")
            while sum(file.endswith(".wal") for file in os.listdir(directory)) < count:
                if time.monotonic() > until:
                    raise RuntimeError("%s has not made %d files ready" % (name, count))
                time.sleep(0.05)

    def await_followers(self, cluster: str, operations: int, limit: float = 600) -> dict[str, float]:
        """Waits until every member has stored the entries that any member has now.

        Returns how long that took, and the nodes' processor seconds in that time for a million of the operations.
        """
        def matched() -> list[int]:
            members = json.loads(self.run("member", "list", "--cluster", cluster, "--output", "json"))["members"]
            return [member["matched"] for member in members]

        began = time.monotonic_ns()
        with Usage(node.pid for node in self.nodes.values()) as usage:
            goal = max(matched())
            while min(matched()) < goal:
                if time.monotonic_ns() - began > limit * 1e9:
                    raise RuntimeError("a member of %s has not caught up in %d seconds" % (cluster, limit))
                time.sleep(1)
        ended = time.monotonic_ns()
        return {"catch_up_seconds": (ended - began) / 1e9,
                "catch_up_cpu_s_per_million": usage.between(began, ended) / max(operations, 1) * 1e6}

    def segment_count(self) -> int:
        """How many segments all nodes have."""
        return sum(file.endswith(".seg") for _, _, files in os.walk(DATA) for file in files)

    def read_segments(self) -> None:
        """Has the segments of all nodes in the page cache."""
        for directory, _, files in os.walk(DATA):
            for name in (name for name in files if name.endswith(".seg")):
                # A compaction may have removed it.
                with contextlib.suppress(FileNotFoundError), open(os.path.join(directory, name), "rb") as segment:
                    while segment.read(1 << 20):
                        pass

    def bench(self, *arguments):
        """What `flotilla bench` reports, with processor seconds of the nodes, and of itself, for a million operations, and
        with all bytes that the nodes have written to the disk for one."""
        command = self.command("bench", "--output", "json", *arguments)
        pids = [node.pid for node in self.nodes.values()]
        with Usage(pids) as usage, Usage(pids, written_bytes) as written:
            client = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=end_with_parent)
            with Usage([client.pid]) as own:
                output, errors = client.communicate(timeout=600)
        if client.returncode != 0:
            raise RuntimeError("flotilla bench %s: %s" % (" ".join(map(str, arguments)), errors.strip()))
        report = json.loads(output)
        window = report["began"], report["began"] + int(report["seconds"] * 1e9)
        millions = max(report["operations"], 1) / 1e6
        report["cpu_s_per_million"] = usage.between(*window) / millions
        report["client_cpu_s_per_million"] = own.between(*window) / millions
        report["written_bytes"] = round(written.between(*window) / millions / 1e6)
        report["memory_mib"] = max(node.memory("VmHWM") for node in self.nodes.values())
        report["command"] = " ".join(os.path.basename(part) if part == command[0] else part for part in command)
        return report
