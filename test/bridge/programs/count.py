"""Appends its tokens to a file under a lock. The environment selects the backend."""

import sys
from pathlib import Path

import lockd

ledger = Path(sys.argv[1])
with lockd.Client(ttl=120, timeout=120) as client:
    for _ in range(20):
        with client.semaphore("workers", 2), client.lock("ledger") as grant:
            ledger.write_text(f"{ledger.read_text()}{grant.token}\n")
