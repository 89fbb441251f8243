"""The samples in the documentation run."""

import pathlib
import re

from world import ROOT, Case, large, lockd

PAGE = pathlib.Path(ROOT, "../../docs/guide/python.md").read_text()


class DocsTest(Case):
    @large
    def test_samples(self):
        samples = re.findall(r"^```python\n(.*?)^```", PAGE, re.M | re.S)
        self.assertGreater(len(samples), 0)
        for sample in samples:  # later ones use the client from the first
            self.assertNotIn("Traceback", self.finish(self.program(sample)))

    def test_page_covers_every_export(self):
        self.assertEqual([name for name in lockd.__all__ if f"`{name}`" not in PAGE], [])
