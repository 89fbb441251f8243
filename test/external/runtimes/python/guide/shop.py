"""The application behind the guide's request handlers."""

import asyncio
import time
from collections import Counter

steps = Counter()  # by order


async def charge(order):
    """Loses an update if two calls overlap."""
    before = steps[order]
    await asyncio.sleep(0.005)
    steps[order] = before + 1


mail = charge


def rows(order):
    while True:
        time.sleep(0.01)
        yield "row\n"
