"""The samples in the documentation run."""
import pathlib
import re

from world import ROOT, Case, lockd


class DocsTest(Case):
    def test_samples(self):
        page = pathlib.Path(ROOT, "../../docs/guide/python.md").read_text()
        samples = re.findall(r"^```python\n(.*?)^```", page, re.M | re.S)
        self.assertGreater(len(samples), 0)
        for sample in samples:  # later ones use the client from the first
            self.assertNotIn("Traceback", self.finish(self.program(sample)))
        self.assertEqual([name for name in lockd.__all__ if f"`{name}`" not in page], [])
