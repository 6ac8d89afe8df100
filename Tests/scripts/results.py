"""Reads the results of tests from the output of Tests/scripts/run-tests and of Python's unittest."""

import re
from dataclasses import dataclass

# Tests/scripts/run-tests begins the details of its failures with the first text, and each command with the second.
SUMMARY, REPEAT = "What failed:", "To repeat it: "
# unittest begins the details of each failure with this line.
SEPARATOR = "=" * 70


@dataclass
class Results:
    passed: int
    skipped: int
    # The names of the failed tests.
    failed: list[str]


def read(output: str) -> Results:
    """Adds up all test runs in the output."""
    swift = re.findall(r"^Swift tests: (\d+) passed, \d+ failed, (\d+) skipped$", output, re.M)
    # A Python test is listed once for each of its subtests that failed. Since Python 3.11, the class is followed by the
    # name of the test.
    listed = re.findall(rf"^{SEPARATOR}\n(?:FAIL|ERROR): (\S+) \((\S+?)(?:\.\1)?\)", output, re.M)
    python_failed = sorted({f"{suite}.{name}" for name, suite in listed})
    python_run = sum(map(int, re.findall(r"^Ran (\d+) tests? in ", output, re.M)))
    python_skipped = sum(map(int, re.findall(r"^(?:OK|FAILED) \(.*skipped=(\d+)", output, re.M)))
    return Results(
        passed=sum(int(passed) for passed, _ in swift) + max(0, python_run - python_skipped - len(python_failed)),
        skipped=sum(int(skipped) for _, skipped in swift) + python_skipped,
        failed=re.findall(r"^Failed test: (.*)", output, re.M) + python_failed)


def explain(output: str) -> list[str]:
    """Returns the lines of the output that say why a command has failed."""
    lines = [line for line in output.splitlines() if not line.startswith(REPEAT)]
    if SUMMARY in lines:
        lines = lines[lines.index(SUMMARY) + 1 :]
    elif SEPARATOR in lines:
        lines = lines[lines.index(SEPARATOR) + 1 :]
    elif errors := [line for line in lines if ": error: " in line]:
        lines = errors + lines[-3:]
    return [line[:600] for line in lines[-40:]]


def repeating_commands(output: str) -> list[str]:
    """Returns the commands that run the failed Swift suites again."""
    return [line.removeprefix(REPEAT) for line in output.splitlines() if line.startswith(REPEAT)]
