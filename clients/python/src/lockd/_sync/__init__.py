"""The classes of `lockd`, whose methods block. `_async` has the same ones for asyncio."""
