"""Three members of etcd on this machine, and h2load in front of their leader."""
import base64, json, os, re, shutil, subprocess, time, urllib.request

from fleet import DATA, remove_data
from processes import Process, Usage, free_ports
from timing import WARM_UP_SECONDS

KEY = b"benchmark/key-000000"


def field(number, value):
    """A protobuf field of bytes."""
    length, prefix = len(value), bytes([number << 3 | 2])
    while length >= 0x80:
        prefix += bytes([length & 0x7F | 0x80])
        length >>= 7
    return prefix + bytes([length]) + value


def grpc(message):
    """A message as gRPC sends it: not compressed, with its length before it."""
    return b"\0" + len(message).to_bytes(4, "big") + message


def matches_writes(revisions: int, count: int, in_flight: int) -> bool:
    """Whether the new revisions account for `count` answered writes. Writes that were still in flight at the end of the
    warm-up or of the measurement may add revisions."""
    return count <= revisions <= count + 2 * in_flight


class Etcd:
    """A fresh group; as a context it is stopped at the end, and its data removed."""

    def __enter__(self):
        shutil.rmtree(DATA, ignore_errors=True)
        os.makedirs(DATA)
        ports = free_ports(6)
        names = ["m1", "m2", "m3"]
        self.clients = ["http://127.0.0.1:%d" % port for port in ports[:3]]
        peers = ["http://127.0.0.1:%d" % port for port in ports[3:]]
        group = ",".join("%s=%s" % pair for pair in zip(names, peers))
        self.members = []
        try:
            for name, client, peer in zip(names, self.clients, peers):
                command = ["etcd", "--name", name, "--data-dir", os.path.join(DATA, name), "--log-level", "error"]
                command += ["--logger", "zap", "--listen-client-urls", client, "--advertise-client-urls", client]
                command += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]
                command += ["--initial-cluster", group, "--initial-cluster-state", "new"]
                self.members.append(Process(command, os.path.join(DATA, name + ".log")))
            self.leader = self.find_leader()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for member in self.members:
            member.kill()
        remove_data()

    @staticmethod
    def ask(client, path, **body):
        request = urllib.request.Request(client + path, json.dumps(body).encode(), {"content-type": "application/json"})
        with urllib.request.urlopen(request, timeout=5) as answer:
            return json.load(answer)

    def find_leader(self):
        """Where the member that leads takes clients, once one does."""
        until = time.monotonic() + 60
        while time.monotonic() < until:
            for client in self.clients:
                try:
                    status = self.ask(client, "/v3/maintenance/status")
                    if status.get("leader", "0") == status["header"]["member_id"]:
                        return client
                except OSError:
                    pass
            time.sleep(0.05)
        raise RuntimeError("etcd has no leader after a minute: %s" % self.members[0].lines()[-5:])

    def revision(self):
        """Rises by one with each put."""
        answer = self.ask(self.leader, "/v3/kv/range", key=base64.b64encode(KEY).decode())
        return int(answer["header"]["revision"])

    def bench(self, mix, in_flight, seconds, value_size=256):
        """The same as `flotilla bench` reports, after the same warm-up."""
        value = os.urandom(value_size)
        put, get = field(1, KEY) + field(2, value), field(1, KEY)
        self.ask(self.leader, "/v3/kv/put", key=base64.b64encode(KEY).decode(), value=base64.b64encode(value).decode())
        method, message = ("Put", put) if mix == "put" else ("Range", get)
        self.load(method, message, in_flight, WARM_UP_SECONDS)
        before = self.revision()
        begin = time.monotonic_ns()
        with Usage(member.pid for member in self.members) as usage:
            report = self.load(method, message, in_flight, seconds)
        count = report["operations"]
        report["cpu_s_per_million"] = usage.between(begin, time.monotonic_ns()) / (count / 1e6)
        report["memory_mib"] = max(member.memory("VmHWM") for member in self.members)
        written = self.revision() - before
        if not (matches_writes(written, count, in_flight) if mix == "put" else written == 0):
            raise RuntimeError("etcd: the revision rose by %d after %d operations" % (written, count))
        # What was read has come back.
        if mix == "get" and report["bytes"] < count * value_size:
            raise RuntimeError("etcd: %d answers have %d bytes only" % (count, report["bytes"]))
        return report | {"mix": mix, "in_flight": in_flight, "value_size": value_size}

    def load(self, method, message, in_flight, seconds):
        """Sends requests for `seconds` over up to four connections, with `in_flight` of them open."""
        body, log = os.path.join(DATA, "body"), os.path.join(DATA, "latencies")
        with open(body, "wb") as file:
            file.write(grpc(message))
        if os.path.exists(log):
            os.remove(log)
        connections = min(4, in_flight)
        command = ["h2load", "--duration", "%dms" % (seconds * 1000), "--clients", str(connections)]
        command += ["--max-concurrent-streams", str(in_flight // connections), "--data", body, "--log-file", log]
        command += ["--header", "content-type: application/grpc", "--header", "te: trailers"]
        command += ["%s/etcdserverpb.KV/%s" % (self.leader, method)]
        output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=seconds + 300).stdout
        return self.read(output, log) | {"command": " ".join(command)}

    @staticmethod
    def read(output, log):
        """What h2load has printed, and the latency of each request, in microseconds the third field of its log."""
        counts = re.search(r" ([1-9][0-9]*) succeeded, 0 failed, 0 errored", output)
        if not counts:
            raise RuntimeError("h2load: %s" % output)
        count = int(counts[1])
        finished = next(line for line in output.splitlines() if line.startswith("finished in"))
        rate = float(finished.split(", ")[1].split()[0])
        data = next(line for line in output.splitlines() if line.startswith("traffic:")).rsplit("(", 1)[1]
        with open(log) as lines:
            latencies = sorted(int(line.split("\t")[2]) for line in lines)

        def at(part):
            return latencies[min(len(latencies) - 1, int(part * len(latencies)))] / 1000

        return {"throughput": rate, "operations": count, "bytes": int(data.split(")")[0]), "latency_ms": {
            "p50": at(0.5), "p90": at(0.9), "p99": at(0.99), "p999": at(0.999), "max": at(1)}}
