"""Runs the synchronous application in two threads, and the asyncio one in two tasks."""

import asyncio

import app
import async_app


async def main():
    threads = [asyncio.to_thread(app.run) for _ in range(2)]
    tasks = [async_app.run() for _ in range(2)]
    await asyncio.gather(*threads, *tasks)


asyncio.run(main())
