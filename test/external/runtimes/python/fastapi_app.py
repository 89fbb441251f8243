"""FastAPI enters a dependency, runs the endpoint and leaves the dependency in any three threads."""

from typing import Annotated

import app
import async_app
import journal
import lockd
from fastapi import Depends, FastAPI

with_dependency = FastAPI()
with_asyncio = FastAPI()


def locked():
    with journal.attempt(), app.lock() as grant:
        yield grant


@with_dependency.get("/")
def in_a_thread(grant: Annotated[lockd.Grant, Depends(locked)]):
    app.work(grant)


@with_asyncio.get("/")
async def in_a_task():
    await async_app.step()
