"""The commands of `flotilla`."""

import json
from collections.abc import Callable
from urllib.request import urlopen

from hosts import BIN, free_address, until
from measuring import VALUE, Row, Shell, nodes


def with_options(
    shell: Shell, prefix: str, options: str, simplest: str = "data: leader",
) -> tuple[Callable[..., None], Callable[..., None]]:
    """Returns functions that measure a constant and a linear command. The row's name is the command up to a `|`.

    The row `simplest` is the baseline of constant commands.
    """

    def parts(command: str) -> tuple[str, str]:
        first, _, rest = command.replace("|", "").partition(" ")
        # The options must precede a `--`.
        arguments, dashes, program = rest.partition(" -- ")
        return prefix + command.split("|")[0].strip(), f"flotilla {first} {arguments} {options}{dashes}{program}"

    def constant(command: str, times: int = 3) -> None:
        shell.constant(*parts(command), times=times, baseline=simplest)

    def linear(command: str, baseline: str | None = None) -> None:
        shell.linear(*parts(command), baseline=baseline and prefix + baseline)

    return constant, linear


def data(table: dict[str, Row], scale: int) -> None:
    """10,000 keys in `kv` and in `tree`."""
    count = 10_000 * scale
    with nodes() as fleet:
        shell = Shell(table, fleet)
        shell.write_keys("keys.tsv", count)
        shell.run("for name in kv tree counter locks; do flotilla cluster start $name --machine $name; done")
        shell.constant("data: leader", "flotilla leader")
        for machine in "kv", "tree":
            constant, linear = with_options(shell, f"{machine}: ", f"--cluster {machine} --timeout 300")
            linear("import |keys.tsv")
            linear("list")
            for command in "list --escape", "list --output json", "export out.tsv", "export out.csv":
                linear(command, "list")
            linear("export out.jsonl", "list")
            for command in "import out.csv", "import out.jsonl", "import --dry-run out.jsonl":
                linear(command, "import")
            shell.run("rm out.*")
            for command in ("get |/users/00000007", f"put |/new/$n {VALUE}", "delete |/new/$n", "list --limit 10",
                            "list --prefix |/users/0000001"):
                constant(command)
            if machine == "kv":
                index = int(shell.run("flotilla put /last 1 --output json | jq .index"))
                constant(f"log |--from {index}")
            linear("snapshot", "import")
            linear("state", "list")
        constant, linear = with_options(shell, "tree: ", "--cluster tree --timeout 300")
        linear("tree |/", "list")
        linear(f"watch --with-items |'/**' --count {count}", "list")
        revision = int(shell.run("flotilla put /last 1 --cluster tree --output json | jq .index"))
        shell.run("flotilla import keys.tsv --cluster tree --timeout 300")
        linear(f"watch --after |{revision} '/**' --count {count}", "list")
        for command in "put --ttl |60 /expiring/$n 1", "history", "limits":
            constant(command)
        linear(f"history --compact |{revision}", "list")
        constant, _ = with_options(shell, "", "--cluster counter")
        constant("counter add |1")
        constant("counter get")
        constant, _ = with_options(shell, "", "--cluster locks")
        constant("lock |job -- true")
        fleet.kill(0)
        shell.linear("cksum of a data directory", "find n0 -type f -exec cksum {} +")
        shell.linear("doctor", "flotilla doctor n0", "cksum of a data directory")
        for name, arguments in ("create", "certs$n --node n1,n2,n3 --client a"), ("show", "certs0/node/n1"):
            shell.constant(f"certs {name}", f"flotilla certs {name} {arguments}", baseline="data: leader")


def queues(table: dict[str, Row], scale: int) -> None:
    """A backlog of 9,000 messages."""
    count = 9_000 * scale
    with nodes() as fleet:
        shell = Shell(table, fleet)
        (fleet.folder / "lines").write_text(f"{VALUE}\n" * count)
        shell.run("flotilla cluster start q --machine queue")
        constant, linear = with_options(shell, "", "--cluster q --timeout 300", "queue status")
        enqueue = "queue enqueue --lines"
        linear(f"{enqueue} |lines")
        for command in ("enqueue |job", "enqueue --delay |600 job", "enqueue --key |$n job", "status", "peek",
                        "peek --delayed", "take", "limits", "options"):
            constant(f"queue {command}")
        receipts = shell.run("flotilla queue take --for 600 --cluster q | cut -f 1").split()
        constant(f"queue hide |--for 900 {receipts[0]}", 1)
        constant(f"queue remove |{receipts[0]}", 1)
        constant(f"queue settle |{shell.run('flotilla queue peek --count 1 --cluster q | cut -f 1').strip()}", 1)
        linear(f"queue peek --count |{count}", enqueue)
        linear(f"queue consume |--count {400 * scale}", enqueue)
        linear(f"queue consume --settle |--count {400 * scale}", "queue consume")
        linear("queue purge |--all --yes", enqueue)
        jobs = count // 100
        shell.run(f"head -n {jobs} lines | flotilla queue enqueue --lines - --cluster q")
        shell.linear("xargs, for as many jobs", f"seq {jobs} | xargs -n 1 /bin/true")
        linear("queue work |--until-empty -- /bin/true", "xargs, for as many jobs")
        dead = 256 * scale
        shell.run(f"""flotilla queue limits --deliveries-max 1 --cluster q
            head -n {dead} lines | flotilla queue enqueue --lines - --cluster q
            for _ in $(seq {scale}); do flotilla queue take --count 256 --for 1 --cluster q; done""")
        until("the messages are dead letters",
              lambda: json.loads(shell.run("flotilla queue status --cluster q --output json"))["dead"] == dead, pause=1)
        linear(f"queue dead |--count {dead}", enqueue)
        ids = shell.run("flotilla queue dead --count 2 --cluster q | cut -f 1").split()
        constant(f"queue revive |{ids[0]}", 1)
        constant(f"queue drop |{ids[1]}", 1)


def clusters(table: dict[str, Row], scale: int) -> None:
    """300 clusters with three members each, on four nodes."""
    count = 300 * scale
    with nodes(4) as fleet:
        shell = Shell(table, fleet)
        constant, linear = with_options(shell, "", "--timeout 1200", "member list")
        start, listing = "cluster start --count", "cluster list"
        linear(f"{start} |{count} c")
        linear(listing)
        for command in ("health", "node status", "node can-stop |n0", "upgrade status", "overview", "store list",
                        "rebalance --dry-run", "node decommission --dry-run |n3"):
            linear(command, listing)
        linear("node ready |n0", listing)
        address = free_address()
        exporter = fleet.start("exporter", BIN / "flotilla-exporter", *fleet.reach(), "--listen", address)
        until("the exporter listens", lambda: urlopen(f"http://{address}/metrics").read())
        shell.measure("exporter: scrape", lambda _: urlopen(f"http://{address}/metrics").read(), is_linear=True,
                      baseline=listing)
        exporter.kill()
        linear("node drain |n0", start)
        linear("node undrain |n0", start)
        linear("rebalance --leaders-only", start)
        constant("cluster start |one --members n0,n1,n2", 1)
        follower = "n2" if shell.run("flotilla leader --wait --cluster one") == "one@n1\n" else "n1"
        for command in (
            "member list |--cluster one", f"transfer-leadership |{follower} --cluster one",
            "trigger-election |n0 --cluster one", "server stop |one@n0",
            "server start |one@n0", "server restart |one@n0", "member add |one@n3", "member remove |one@n0",
            "member move |one@n1 n0", "cluster resize |one --size 3", "cluster delete |one", "upgrade finish",
        ):
            constant(command, 1)

        def restart(_: int) -> None:
            fleet.hosts[0][0].kill()
            fleet.hosts[0][0].start()
            shell.run("flotilla node ready n0 --wait --timeout 300")

        shell.measure("restart of a node", restart, is_linear=True, baseline=start)
        # These commands move three quarters of the clusters.
        linear("node decommission |n3")
        shell.run("flotilla node decommission --cancel n3")
        linear("rebalance", "node decommission")
