"""What the machine would take at least, measured beside each row by a small program in C."""
import json, os, shutil, subprocess

from processes import ROOT

SOURCE = os.path.join(ROOT, "Benchmarks/floor/floor.c")
PROGRAM = os.path.join(ROOT, ".build/floor")


def build():
    if os.path.exists(PROGRAM) and os.path.getmtime(PROGRAM) >= os.path.getmtime(SOURCE):
        return
    os.makedirs(os.path.dirname(PROGRAM), exist_ok=True)
    # The Swift toolchain has a compiler for C.
    compiler = shutil.which("cc") or "clang"
    subprocess.run([compiler, "-O2", "-o", PROGRAM, SOURCE], check=True)


def measure(size, directory, seconds=0.3):
    """Microseconds of one durable write of so many bytes, and of their way to a follower and its answer's back."""
    build()
    os.makedirs(directory, exist_ok=True)
    command = [PROGRAM, directory, str(size), str(seconds)]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=120).stdout)


def add(report, directory, seconds):
    """Adds to a report of writes how far it is from the floor.

    The floor of a latency is one durable write of all values in flight and one round trip with them. The share of the disk is
    all that the three nodes write, of what the disk takes in durable writes of 1 MiB."""
    floor = measure(report["in_flight"] * max(report["value_size"], 1), directory, seconds)
    sequential = measure(1 << 20, directory, seconds)
    floor["latency_us"] = floor["write_us"] + floor["round_trip_us"]
    floor["disk_mb_per_s"] = sequential["bytes"] / sequential["write_us"]
    report["floor"] = floor
    report["times_floor"] = report["latency_ms"]["p50"] * 1000 / floor["latency_us"]
    written = report["throughput"] * report["written_bytes"] / 1e6
    report["disk_percent"] = 100 * written / floor["disk_mb_per_s"]
