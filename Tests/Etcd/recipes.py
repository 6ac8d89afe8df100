"""Runs commands of the manual as they are written. They use fixed ports, so they get a private network."""

import os
import re

from hosts import BIN, CLIENTS, ROOT, Group

# Nothing leaves that network. kubeadm needs a default route all the same.
NETWORK = """
ip link set lo up
ip address add 192.0.2.1/24 dev lo
ip route add default dev lo
"""
NODES = """
for n in 1 2 3; do
    peers=$(for p in 1 2 3; do [ $p = $n ] || echo --peer n$p=127.0.0.1:740$p; done)
    flotilla-node --name n$n --listen 127.0.0.1:740$n --data-dir n$n $peers >n$n.log 2>&1 &
done
for n in 1 2 3; do until flotilla node ready n$n; do sleep 0.1; done; done
"""


def recipe(heading: str) -> str:
    """The first block of commands below a heading."""
    text = (ROOT / "docs/build/etcd.md").read_text().split(f"# {heading}\n")[1]
    return str(re.findall(r"```sh\n(.*?)```", text, re.DOTALL)[0])


def stop(program: str) -> str:
    """Commands that kill the shell's background job of that name, and wait for its end."""
    return f"kill -KILL '%{program} '; wait '%{program} ' || true"


def shell(*scripts: str) -> str:
    """What the scripts print. Every command must succeed."""
    with Group() as group:
        program = group.start(
            "shell", "unshare", "--map-root-user", "--net", "--pid", "--mount-proc", "--fork", "--kill-child",
            "bash", "-ec", "\n".join([NETWORK, *scripts]), cwd=group.folder,
            env={"PATH": f"{BIN}:{CLIENTS}:{os.environ['PATH']}", "HOME": str(group.folder)})
        assert program.process.wait(300) == 0
        return program.output()
