"""Processes that end with whoever started them, and what they use."""
import ctypes, os, signal, socket, subprocess, threading, time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
TICKS = os.sysconf("SC_CLK_TCK")
PR_SET_PDEATHSIG = 1


def end_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Process:
    """A process whose output goes to a file."""

    def __init__(self, command, log):
        self.log = log
        with open(log, "ab") as output:
            self.seen = output.tell()
            self.began = time.monotonic()
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT, preexec_fn=end_with_parent)
        self.pid = self.process.pid

    def lines(self):
        """What it has printed since it was started."""
        with open(self.log, errors="replace") as log:
            log.seek(self.seen)
            return log.read().splitlines()

    def when(self, text, limit=60):
        """Seconds from its start until it has printed a text."""
        while not any(text in line for line in self.lines()):
            if self.process.poll() is not None or time.monotonic() - self.began > limit:
                raise RuntimeError("no '%s' from %s: %s" % (text, self.process.args[0], self.lines()[-5:]))
            time.sleep(0.002)
        return time.monotonic() - self.began

    def kill(self, how=signal.SIGKILL):
        """Ends it; one that was stopped too."""
        if self.process.poll() is None:
            self.process.send_signal(how)
            self.process.send_signal(signal.SIGCONT)
        self.process.wait()

    def memory(self, field="VmRSS"):
        return memory_of(self.pid, field)


def memory_of(pid, field="VmRSS"):
    """The resident memory of a process in MiB, 0 once it is gone; "VmHWM" is the most that it ever was."""
    try:
        with open("/proc/%d/status" % pid) as status:
            return next((int(line.split()[1]) / 1024 for line in status if line.startswith(field + ":")), 0.0)
    except FileNotFoundError:
        return 0.0


def cpu_seconds(pid):
    """The processor time of a process; 0 once it is gone."""
    try:
        with open("/proc/%d/stat" % pid) as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
    except OSError:
        return 0.0
    return (int(fields[11]) + int(fields[12])) / TICKS


def written_bytes(pid: int) -> int:
    """How many bytes a process has sent to disks; 0 once it is gone."""
    try:
        with open("/proc/%d/io" % pid) as lines:
            return next(int(line.split()[1]) for line in lines if line.startswith("write_bytes:"))
    except OSError:
        return 0


class Usage:
    """Notes twenty times a second how much some processes have used: processor time, or what `measure` counts."""

    def __init__(self, pids, measure=cpu_seconds):
        self.measure = measure
        self.pids, self.samples, self.is_over = list(pids), [], threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.thread.join()

    def run(self):
        # A process that has exited reads as 0, so its last reading is kept.
        totals = [0] * len(self.pids)
        while True:
            moment = time.monotonic_ns()
            totals = list(map(max, totals, map(self.measure, self.pids)))
            self.samples.append((moment, sum(totals)))
            if self.is_over.wait(0.05):
                return

    def at(self, moment):
        """The sum at a time of the monotonic clock in nanoseconds, between two samples in proportion."""
        before, after = self.samples[0], self.samples[-1]
        for sample in self.samples:
            if sample[0] <= moment:
                before = sample
            else:
                after = sample
                break
        if after[0] <= before[0]:
            return before[1]
        part = min(1.0, max(0.0, (moment - before[0]) / (after[0] - before[0])))
        return before[1] + part * (after[1] - before[1])

    def between(self, begin, end):
        return self.at(end) - self.at(begin)


def free_ports(count):
    """Ports of this machine that nobody listens on at the moment."""
    held = [socket.socket() for _ in range(count)]
    try:
        for one in held:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in held]
    finally:
        for one in held:
            one.close()
