"""Three Patronis with PostgreSQL and certificates, under random kills. Two releases share FLOTILLA_SOAK_SECONDS."""

import collections
import contextlib
import json
import os
import random
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from hosts import FlotillaHosts, free_address, run, until

POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin"))
# PostgreSQL refuses to run as root.
USER = {"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {}


class Database:
    def __init__(self, hosts, name, program):
        self.folder, self.address, api = hosts.folder / name, free_address(), free_address()
        run("cp", "-r", hosts.certificate("patroni"), self.folder)
        (self.folder / "patroni.yml").write_text(json.dumps({
            "scope": "test", "name": name, "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"protocol": "https", "hosts": [url.split("//")[1] for url in hosts.urls],
                      "cacert": "ca.crt", "cert": "tls.crt", "key": "tls.key"},
            "watchdog": {"mode": "off"},
            "bootstrap": {"initdb": ["data-checksums", {"auth": "trust"}], "dcs": {
                "ttl": 20, "loop_wait": 2, "retry_timeout": 8, "maximum_lag_on_failover": 1 << 30,
                "postgresql": {"use_pg_rewind": True, "remove_data_directory_on_rewind_failure": True}}},
            "postgresql": {
                "listen": self.address, "connect_address": self.address, "bin_dir": str(POSTGRES),
                "data_dir": str(self.folder / "data"), "pgpass": str(self.folder / "pgpass"),
                "parameters": {"unix_socket_directories": "", "shared_buffers": "16MB"},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "copier"}}}}))
        if USER:
            run("chown", "-R", "postgres:", self.folder)
        self.patroni = hosts.start(name, program, "patroni.yml", cwd=self.folder, **USER)

    def sql(self, text):
        command = [POSTGRES / "psql", "-XAtqc", text, f"postgresql://postgres@{self.address}?connect_timeout=5"]
        return subprocess.run(command, capture_output=True, text=True).stdout.strip()

    def is_primary(self):
        return self.sql("select pg_is_in_recovery()") == "f"

    def kill(self):
        self.patroni.kill()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int((self.folder / "data/postmaster.pid").read_text().split()[0])), signal.SIGQUIT)
        until("PostgreSQL has ended", lambda: not (self.folder / "data/postmaster.pid").exists())


class PatroniTests(unittest.TestCase):
    def test_the_release_of_debian(self):
        self.expect_one_primary_at_most("patroni")

    def test_release_4(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        # The user of PostgreSQL must be able to run it.
        folder.chmod(0o755)
        run("/usr/bin/python3", "-m", "venv", folder)
        run(folder / "bin/pip", "install", "patroni[etcd3,psycopg2-binary]==4.1.6")
        self.expect_one_primary_at_most(folder / "bin/patroni")

    def expect_one_primary_at_most(self, program):
        with FlotillaHosts(clients=["patroni"]) as hosts, ThreadPoolExecutor(1) as pool, contextlib.ExitStack() as ends:
            hosts.folder.chmod(0o711)
            hosts.list_members()
            self.databases, is_over = [Database(hosts, f"pg{n}", program) for n in range(3)], threading.Event()
            for end in [*(each.kill for each in self.databases), is_over.set]:
                ends.callback(end)
            checks, kills = pool.submit(self.count_primaries, is_over), collections.Counter()
            primary = self.write(copies=3)
            deadline = time.monotonic() + int(os.environ.get("FLOTILLA_SOAK_SECONDS", 1_800)) / 2
            while time.monotonic() < deadline and not checks.done():
                victim, host = random.choice(["primary", "gateway", "leader", "host"]), random.randrange(3)
                kills[victim] += 1
                if victim == "primary":
                    primary.kill()
                    self.write(copies=2)
                    primary.patroni.start()
                    primary = self.write(copies=3)
                    continue
                host = host if victim == "gateway" else hosts.leader()
                for part in {"leader": [0], "gateway": [1], "host": [0, 1]}[victim]:
                    hosts.hosts[host][part].kill()
                # Some outages are longer than the primary's lease.
                time.sleep(random.choice([3, 6, 25]))
                self.assertIs(self.write(copies=3), primary, f"the primary has changed without its {victim}")
                hosts.revive(host)
                hosts.wait()
            is_over.set()
            print(f"kills: {dict(kills)}; {checks.result()} checks found at most one primary")

    def write(self, copies):
        """Returns the primary once it has taken a write, and so many databases have it."""
        mark = random.getrandbits(60)
        insert = f"create table if not exists marks (mark bigint); insert into marks values ({mark}) returning 1"
        primary = until("a write", lambda: next((each for each in self.databases if each.sql(insert)), None), 120)
        select = f"select 1 from marks where mark = {mark}"
        until("its copies", lambda: sum(bool(each.sql(select)) for each in self.databases) == copies, 180)
        return primary

    def count_primaries(self, is_over):
        checks = 0
        while not is_over.wait(0.5):
            self.assertLessEqual(sum(each.is_primary() for each in self.databases), 1)
            checks += 1
        return checks
