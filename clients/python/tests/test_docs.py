"""The samples in the documentation run."""

import pathlib
import re

from world import ROOT, Case, large, lockd

PAGES = ["guide/python.md", "reference/libraries.md", "reference/tested-clients.md"]
TEXT = "".join(pathlib.Path(ROOT, "../../docs", page).read_text() for page in PAGES)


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

    def test_pages_cover_every_export(self):
        self.assertEqual([name for name in lockd.__all__ if f"`{name}`" not in TEXT], [])
