"""The table of typed settings that all clients share. typed_test.go of `lockd` describes it."""

import json
import os
import pathlib
import unittest
from unittest import mock

from world import ROOT, directory, lockd

from lockd import _config
from lockd._protocol.credentials import Credentials, read_credentials

CASES = json.loads(pathlib.Path(ROOT, "../testdata/typed.json").read_bytes())


def arrange(case: dict, folder: pathlib.Path) -> dict[str, str]:
    """Writes a case's file, and returns its variables."""
    file = folder / "file"
    file.write_bytes(case.get("file", "").encode("utf-16-le" if "utf16" in case else "utf-8"))
    if "size" in case:
        os.truncate(file, case["size"])
    return {
        name: value.replace("DIR", str(folder)) if value != "FILE" else str(file)
        for name, value in {"LOCKD_CONFIG": os.devnull, **case["variables"]}.items()
    }


def read(variables: dict[str, str]) -> dict[str, object]:
    with mock.patch.dict(os.environ, variables, clear=True):
        settings = _config.resolve(None, {}, None, None)
    if settings.backend:
        return {"backend": settings.backend}
    return {
        "endpoints": settings.endpoints,
        "endpoints-only": bool(settings.endpoints_only),
        "auth-token": read_credentials(settings.files, Credentials()).auth_token,
    }


class TypedTest(unittest.TestCase):
    def check(self, case: dict, variables: dict[str, str]) -> None:
        if "bridge" in case:
            self.assertEqual(read(variables), {"backend": variables["LOCKD_BACKEND"]})
        elif "error" in case:
            with self.assertRaisesRegex(lockd.Error, case["error"]) as raised:
                read(variables)
            self.assertNotIn("SECRET", str(raised.exception))
        else:
            defaults = {"endpoints": None, "endpoints-only": False, "auth-token": ""}
            self.assertEqual(read(variables), {k: case.get(k, v) for k, v in defaults.items()})

    def test_shared_cases(self) -> None:
        self.assertGreater(len(CASES), 0)
        folder = pathlib.Path(directory())
        for case in CASES:
            with self.subTest(case):
                self.check(case, arrange(case, folder))
        print(f"{len(CASES)} typed settings")
