"""Reads the files that users give a client, as `lockd` does."""

from __future__ import annotations

import codecs
import errno
import os

SIZE_MAX = 8 << 20  # bytes, so that a wrong file cannot exhaust the memory


def read_text(name: str | os.PathLike[str]) -> bytes:
    """Returns a file's UTF-8 text without a byte order mark. The file can be a pipe.

    Raises OSError, whose `strerror` omits the name, in case that is a misplaced secret.
    """
    with open(name, "rb") as file:
        content = file.read(SIZE_MAX + 1)
    if len(content) > SIZE_MAX:
        problem = f"it is larger than {SIZE_MAX >> 20} MiB: check that it is the right file"
        raise OSError(errno.EFBIG, problem, os.fspath(name))
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        problem = "it has the byte order mark of UTF-16: save it as UTF-8"
        raise OSError(errno.EILSEQ, problem, os.fspath(name))
    return content.removeprefix(codecs.BOM_UTF8)
