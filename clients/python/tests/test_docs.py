"""The samples in the guide run."""

import pathlib
import re

from world import ROOT, Case, large

TEXT = pathlib.Path(ROOT, "../../docs/guide/python.md").read_text()


class DocsTest(Case):
    @large
    def test_samples(self):
        samples = re.findall(r"^```python\n(.*?)^```", TEXT, re.M | re.S)
        # TestPythonGuide in test/external/runtimes has the packages that the others need, and
        # TestWorkers in examples runs the one that waits for SIGTERM.
        samples = [sample for sample in samples if not re.search("fastapi|pytest|SIGTERM", sample)]
        self.assertGreater(len(samples), 0)
        for sample in samples:  # later ones use the client from the first
            self.assertNotIn("Traceback", self.finish(self.program(sample)))
