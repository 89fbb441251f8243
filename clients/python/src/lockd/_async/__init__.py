"""The classes of `lockd.asyncio`. `_sync` has the same ones for threads."""
