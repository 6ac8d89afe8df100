"""Runs the commands of the SQS guide and of the Python example as they are written."""

import test_manual
from hosts import ROOT

GUIDE = (ROOT / "docs/build/sqs.md").read_text()
EXAMPLE = ROOT / "Examples/python-jobs"
# The clients are already installed, and the test's network has no package index.
PREPARATION = f"""
```sh
export PIP_NO_INDEX=1 PIP_DISABLE_PIP_VERSION_CHECK=1 AWS_EC2_METADATA_DISABLED=true
export PYTHONPYCACHEPREFIX='{ROOT}/.build/sqs-clients/cache'
cp '{EXAMPLE}/jobs.py' .
```
"""


class GuideTests(test_manual.PageTestCase):
    def test_the_guide_and_the_example(self):
        section = test_manual.tutorial_section
        self.check(
            section("Start three nodes")
            + PREPARATION
            + GUIDE
            + (EXAMPLE / "README.md").read_text()
            + section("Clean up")
        )
