"""The asyncio application. Its client is created before there is an event loop."""

import asyncio
import os

import journal
import lockd.asyncio

client = lockd.asyncio.Client()
lock = client.lock(os.environ["LOCK"])


async def step():
    with journal.attempt():
        async with lock as grant:
            for seconds in journal.hold(grant):
                await asyncio.sleep(seconds)


async def run():
    while not journal.stopped():
        await step()
