"""Runs the commands of the manual's introductory pages, and compares their output with the output that is shown.

All `sh` blocks of a page run in one shell. A block's standard output must equal the `text` block that directly follows
it, or be empty if there is none. A block that is introduced with "as `NAME`:" is saved as that file. The Go program is
not run, because it needs a compiler and modules.
"""

import re
import shlex
import unittest
from typing import NamedTuple

from hosts import ROOT
from recipes import shell

TUTORIAL = (ROOT / "docs/start/tutorial.md").read_text()
LANGUAGES = (ROOT / "docs/build/other-languages.md").read_text()
BLOCK = re.compile(r"(?:as\s`([\w.]+)`:\n\n)?^```(\w*)\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", re.S | re.M)
# Any node can win an election, and each election adds an entry to the Raft log.
LEADER = r"(?<=leader kv@)n[123]$|(?<=^kv@)n[123]$|(?<=^killed )n[123]$|\An[123](?= is ready\n\Z)"
LOG_INDEX = r"(?<= index=)\d+|(?<=through entry )\d+"
# `cluster start` omits a member that is slow to start.
STARTED = r"(?<=^started)( kv@n[123]){2,3}"
TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z"


class Step(NamedTuple):
    commands: str
    shown: str


def steps(text):
    for file, language, body, shown in BLOCK.findall(text):
        assert file or language == "sh", f"this block would not be checked:\n{body}"
        yield Step(f"printf %s {shlex.quote(body)} >{file}\n" if file else body, shown)


def outputs(page):
    """Runs the steps, and returns the standard output of each. Standard error is shown only if a command fails."""
    scripts = [f"{{\n{step.commands}}} >~/.output{number}" for number, step in enumerate(page)]
    reports = [f"printf '\\0'; cat ~/.output{number}" for number in range(len(page))]
    return shell("set -o pipefail", *scripts, "exec 2>/dev/null", *reports).split("\0")[1:]


def masked(output):
    return re.sub(f"{LEADER}|{LOG_INDEX}|{STARTED}|{TIME}", "*", output, flags=re.M)


def tutorial_section(heading):
    return TUTORIAL.split(f"\n## {heading}\n")[1].split("\n## ")[0]


class PageTestCase(unittest.TestCase):
    maxDiff = None

    def check(self, text):
        page = list(steps(text))
        self.assertTrue(page)
        for step, output in zip(page, outputs(page), strict=True):
            with self.subTest(step.commands):
                self.assertEqual(masked(step.shown), masked(output))


class ManualTests(PageTestCase):
    def test_the_tutorial(self):
        self.check(TUTORIAL)

    def test_other_languages(self):
        self.check(tutorial_section("Start three nodes") + LANGUAGES + tutorial_section("Clean up"))
