"""What is printed and kept: a table, the machine, versions, and all that was measured."""
import json, os, platform, subprocess, time

from processes import ROOT


def first_line(*command):
    """The first line that a program prints; empty if there is no such program."""
    try:
        ended = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=ROOT)
        return ended.stdout.strip().splitlines()[0] if ended.stdout.strip() else ""
    except OSError:
        return ""


def field(path, name):
    with open(path) as lines:
        return next((line.split(":", 1)[1].strip() for line in lines if line.startswith(name)), "")


def machine(directory):
    """The machine, the file system that the data goes to, and what else the machine did in the last minute."""
    os.makedirs(directory, exist_ok=True)
    return {
        "processor": "%d x %s" % (os.cpu_count(), field("/proc/cpuinfo", "model name")),
        "memory": field("/proc/meminfo", "MemTotal"),
        "kernel": platform.release(),
        "file_system": first_line("stat", "--file-system", "--format", "%T", directory),
        "load_average": round(os.getloadavg()[0], 1),
    }


def versions(*more):
    """The commit, the compiler, and what other programs say of themselves."""
    # What was measured before and is kept is no change of what is measured.
    changed = first_line("git", "status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/benchmarks")
    commit = first_line("git", "describe", "--always") + ("-dirty" if changed else "")
    found = {"commit": commit, "swift": first_line("swift", "--version")}
    return found | {command[0]: first_line(*command) for command in more}


def heading(report: dict[str, dict[str, object]]) -> list[str]:
    """The lines that name the machine and the versions."""
    return ["# %s: %s" % pair for pair in (report["machine"] | report["versions"]).items()]


def save(name, arguments, report, lines, chart=None):
    """Keeps a report where others find it: all of it as JSON, the table as it was printed, and a chart if there is one."""
    directory = os.path.join(ROOT, "docs/benchmarks")
    os.makedirs(directory, exist_ok=True)
    path = os.path.join(directory, name)
    with open(path + ".json", "w") as file:
        # Where the repository lies is nobody's business.
        file.write(json.dumps(report, indent=1).replace(ROOT + "/", "") + "\n")
    with open(path + ".txt", "w") as file:
        file.write("$ %s\n" % " ".join(arguments))
        file.write("\n".join(heading(report) + [""] + lines) + "\n")
    if chart:
        with open(path + ".svg", "w") as file:
            file.write(chart)
    print("kept in %s.*" % os.path.relpath(path, ROOT))


def begin(directory, *programs):
    """The head of a report."""
    return {"date": time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime()), "machine": machine(directory),
            "versions": versions(*programs), "rows": []}


class Table:
    """Prints lines as they come, and keeps them."""

    def __init__(self):
        self.lines = []

    def add(self, line):
        print(line, flush=True)
        self.lines.append(line)
