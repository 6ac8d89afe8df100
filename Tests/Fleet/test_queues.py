"""Queues that are worked from a shell, and a backlog that does not fit into the nodes' memory."""

import os
import signal
import subprocess
import time
import unittest

from hosts import BIN, until
from nodes import Nodes
from test_lost_fleet import Archive

MIB = 1 << 20
MESSAGE_BYTES = 16 << 10


class QueueTestCase(unittest.TestCase):
    def queue(self, line, status=0):
        words, _, program = line.partition(" -- ")
        return self.fleet.shell(
            f"flotilla queue {words} --cluster jobs" + (f" -- sh -c '{program}'" if program else ""), status)

    def status(self):
        return self.fleet.json("queue status --cluster jobs")


class ShellTests(QueueTestCase):
    def setUp(self):
        self.fleet = self.enterContext(Nodes("a"))
        self.fleet.flotilla("cluster start jobs --machine queue --size 1 --set deliveries-max=2")

    def start(self, subcommand, *words):
        return self.fleet.start(subcommand, BIN / "flotilla", "queue", subcommand, "--cluster", "jobs", "--endpoints",
                                self.fleet.endpoints, *words, cwd=self.fleet.folder)

    def lines(self, name):
        path = self.fleet.folder / name
        return path.read_text().splitlines() if path.exists() else []

    def test_workers_run_each_job_once_and_a_failing_job_becomes_a_dead_letter(self):
        script = 'job=$(cat); echo "$job" >> done; [ "$job" != poison ]'
        self.queue("enqueue poison")
        self.fleet.shell("seq 20 | flotilla queue enqueue --lines - --cluster jobs")
        workers = [self.start("work", "--until-empty", "--concurrency", 2, "--", "sh", "-c", script) for _ in range(3)]
        self.assertEqual([worker.process.wait(120) for worker in workers], [0, 0, 0])
        self.assertCountEqual(self.lines("done"), ["poison", "poison", *map(str, range(1, 21))])
        self.assertIn("has failed: the command has exited with status 1", workers[0].output())
        self.assertTrue(self.queue("dead").endswith("\tpoison\n"))

    def test_a_job_is_terminated_at_its_time_limit(self):
        self.queue("limits --deliveries-max 1")
        self.queue("enqueue slow")
        worker = self.start("work", "--until-empty", "--time-limit", 0.2, "--", "sleep", 600)
        self.assertEqual(worker.process.wait(120), 0)
        self.assertIn("exceeded its time limit", worker.output())
        self.assertEqual(self.queue("dead"), "1\tslow\n")

    def test_a_group_runs_in_order_and_users_text_stays_text(self):
        self.fleet.shell("seq 10 | flotilla queue enqueue --lines - --group '$(x)' --attribute 'a=`y`' --cluster jobs")
        self.queue('work --until-empty --concurrency 8 -- '
                   'echo "$(cat) $FLOTILLA_JOB_GROUP $FLOTILLA_JOB_ATTRIBUTES" >>done')
        self.assertEqual(self.lines("done"), [f'{number} $(x) {{"a":"`y`"}}' for number in range(1, 11)])

    def test_a_mistake_that_would_fail_all_jobs_stops_the_worker(self):
        self.fleet.shell("seq 9 | flotilla queue enqueue --lines - --cluster jobs")
        self.assertEqual(self.start("work", "--", "./missing").process.wait(120), 127)
        self.assertEqual(self.fleet.json("queue peek --count 1 --cluster jobs")["deliveries"], 0)
        self.fleet.shell(r"printf '#!/bin/sh\r\n' > script; chmod +x script")
        self.assertIn("CR LF", self.fleet.shell("flotilla queue work --cluster jobs -- ./script", 127))
        errors = self.fleet.shell("(flotilla queue work --cluster jobs -- yes | head -1) 2>&1")
        self.assertIn("nobody reads the worker's output", errors)
        self.assertGreater(self.status()["ready"], 5)

    def test_an_interrupted_producer_says_which_lines_were_added(self):
        self.fleet.shell("mkfifo input")
        producer = self.start("enqueue", "--lines", "input")
        with (self.fleet.folder / "input").open("w") as pipe:
            print("a", file=pipe, flush=True)
            until("the line is added", lambda: producer.output() == "1\n")
            producer.process.terminate()
            self.assertEqual(producer.process.wait(120), 128 + signal.SIGTERM)
        self.assertRegex(
            producer.output(), "interrupted: (the lines up to line 1 were|line 1 may have been) added")

    def test_a_last_line_without_a_line_end_is_added_from_a_file_but_not_from_a_pipe(self):
        self.fleet.shell(r"printf 'a\nb' >input; flotilla queue enqueue --lines - --cluster jobs <input")
        error = self.fleet.shell("cat input | flotilla queue enqueue --lines - --cluster jobs", status=3)
        self.assertIn("may be cut off", error)
        self.assertEqual(self.status()["ready"], 3)

    def test_a_signal_lets_the_running_job_finish_and_a_second_signal_terminates_it(self):
        self.fleet.shell("seq 2 | flotilla queue enqueue --lines - --cluster jobs")
        script = 'job=$(cat); echo "$job" >> begun; until [ -e "go$job" ]; do sleep 0.05; done'
        for job, status in (("1", 0), ("2", 128 + signal.SIGTERM)):
            worker = self.start("work", "--", "sh", "-c", script)
            until("the job runs", lambda job=job: job in self.lines("begun"))
            worker.process.terminate()
            until("the worker waits", lambda job=job, worker=worker: worker.output().count("1 running job") == int(job))
            if status:
                worker.process.terminate()
            else:
                (self.fleet.folder / f"go{job}").touch()
            self.assertEqual(worker.process.wait(120), status)
            self.assertEqual((self.status()["bytes"], self.status()["held"]), (1, 0))

    def test_looking_is_no_delivery_even_if_the_command_is_killed(self):
        self.queue("enqueue a")
        looker = self.start("consume", "--count", 10, "--timeout", 600)
        until("the message is printed", lambda: looker.output() == "1\ta\n")
        looker.kill()
        self.assertEqual(self.fleet.json("queue peek --cluster jobs")["deliveries"], 0)

    def test_consume_settles_in_batches_and_leaves_the_queue_on_a_signal(self):
        self.fleet.shell("seq 5000 | flotilla queue enqueue --lines - --cluster jobs")
        self.assertEqual(self.queue("consume --count 4096 --settle"), "".join(f"{n}\t{n}\n" for n in range(1, 4097)))
        self.assertLess(self.fleet.json("overview")["servers"][0]["values"]["applied_index"], 2_000)
        consumer = self.start("consume", "--count", 4096, "--settle", "--timeout", 600)
        until("the rest is settled", lambda: self.status()["bytes"] == 0)
        consumer.process.terminate()
        self.assertEqual(consumer.process.wait(120), 128 + signal.SIGTERM)
        self.assertEqual(self.status()["consumers"], 0)


class BacklogTests(QueueTestCase):
    """`make soak` runs this with 6 GiB of messages, and with the default size of segments."""

    MEBIBYTES = int(os.environ.get("FLOTILLA_TEST_BACKLOG_MIB", "0"))

    def setUp(self):
        small = ["--segment-max-bytes", 4 * MIB]
        self.count = (self.MEBIBYTES or 64) * MIB // MESSAGE_BYTES
        self.memory = 1024 * MIB if self.MEBIBYTES else 256 * MIB
        flags = ["--memory-max-bytes", self.memory, *([] if self.MEBIBYTES else small)]
        self.fleet = self.enterContext(Nodes("aaaa", flags))
        self.patience = max(120, self.MEBIBYTES // 4)
        self.began = time.monotonic()

    def done(self, step):
        """Checks the peak memory of all nodes."""
        peaks = []
        for node in self.fleet.nodes.values():
            with open(f"/proc/{node.process.pid}/status") as status:
                peaks += [int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM")]
        self.assertLess(max(peaks), self.memory)
        if self.MEBIBYTES:
            seconds = time.monotonic() - self.began
            print(f"{step} after {seconds:.0f} s, peak memory {max(peaks) // MIB} MiB", flush=True)

    def flotilla(self, line, **options):
        command = [BIN / "flotilla", *line.split(), "--cluster", "jobs", "--endpoints", self.fleet.endpoints]
        return subprocess.Popen([*command, "--timeout", str(self.patience)], **options)

    def body(self, number):
        return b"%016d" % number * (MESSAGE_BYTES // 16) + b"\n"

    def segment_bytes(self):
        return sum(server["values"]["segment_bytes"] for name in self.fleet.nodes
                   for server in self.fleet.json(f"overview --node {name}")["servers"])

    def test_a_backlog_on_disk_survives_restarts_a_move_and_a_restore_and_frees_its_space(self):
        self.fleet.flotilla("cluster start jobs --machine queue --members n1,n2,n3")
        self.queue(f"enqueue {'x' * 1_000} --delay 86400")
        with self.flotilla("queue enqueue --lines -", stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as producer:
            producer.stdin.writelines(map(self.body, range(self.count)))
        self.assertEqual(producer.returncode, 0)
        self.assertLess(self.fleet.json("overview --node n1")["servers"][0]["values"]["state_bytes"], self.count * 200)
        self.done("filled")
        self.fleet.flotilla(f"snapshot --cluster jobs --timeout {self.patience}")
        for name in self.fleet.nodes:
            self.fleet.restart(name)
        self.assertEqual(self.flotilla("member move jobs@n1 n4", stdout=subprocess.DEVNULL).wait(), 0)
        self.done("restarted and moved")
        archive = Archive(self.fleet, self.fleet.endpoints, "--clusters", "jobs")
        archive.wait_until_it_covers(["jobs"], self.patience)
        archive.program.kill()
        self.done("archived")
        self.fleet.shell("flotilla-archiver restore --database archive.sqlite --from jobs --cluster jobs --replace")
        self.done("restored")
        for first in range(0, self.count, 4096):
            numbers = range(first, min(self.count, first + 4096))
            with self.flotilla(f"queue consume --settle --count {len(numbers)}", stdout=subprocess.PIPE) as consumer:
                wrong = [number for number, line in zip(numbers, consumer.stdout, strict=True)
                         if line.partition(b"\t")[2] != self.body(number)]
            self.assertEqual((wrong, consumer.returncode), ([], 0))
        self.done("drained")
        if not self.MEBIBYTES:
            # A member checks its disk usage sooner after a restart.
            for name in self.fleet.nodes:
                self.fleet.restart(name)
        until("the old message keeps little space", lambda: self.segment_bytes() < 16 * MIB, self.patience, pause=1)
        self.assertTrue(self.queue("peek --delayed").endswith(f"\t{'x' * 1_000}\n"))
        self.done("reclaimed")
