"""The five types of the core API, by their names and keywords, with and without asyncio."""

import asyncio
import functools

from world import PATIENCE, Case, FakeCase, expire, lockd


def in_both_apis(test):
    """Passes the test a package, a client, and a function that makes a call's result awaitable."""

    async def returned(value):
        return value

    @functools.wraps(test)
    def run(self):
        for api, result in (lockd, returned), (lockd.asyncio, lambda call: call):
            with self.subTest(api.__name__):
                self.name = f"{self.id()}/{api.__name__}"
                asyncio.run(test(self, api, self.client(kind=api.Client), result))

    return run


class ContractTests:
    @in_both_apis
    async def test_base_lock(self, api, client, result):
        for lock in client.lock(self.name), client.semaphore(self.name, 1):
            self.assertIsInstance(lock, api.BaseLock)
            self.assertIs(await result(lock.acquire(timeout=PATIENCE)), True)
            self.assertIs(await result(lock.acquire(timeout=0)), False)
            self.assertIs(await result(lock.is_locked()), True)
            self.assertEqual(len(await result(lock.holders())), 1)
            self.assertIs(await result(lock.release()), True)
            self.assertIs(await result(lock.is_locked()), False)

    @in_both_apis
    async def test_distributed_lock(self, api, client, result):
        lock = client.lock(self.name, max_hold=60)
        self.assertIsInstance(lock, api.DistributedLock)
        for lose in lambda _: self.revoke(), expire:
            await result(lock.acquire())
            self.assertIs(await result(lock.extend(ttl=3600)), True)
            self.assertGreater(lock.grant.check(), 60)
            lose(lock.grant)
            self.assertIs(await result(lock.extend(ttl=5)), False)

    @in_both_apis
    async def test_read_write_lock(self, api, client, result):
        lock = client.rwlock(self.name)
        self.assertIsInstance(lock, api.ReadWriteLock)
        self.assertIs(await result(lock.acquire_read()), True)
        self.assertIs(await result(lock.acquire_write(timeout=0)), False)
        self.assertIs(await result(lock.release_read()), True)
        self.assertIs(await result(lock.acquire_write()), True)
        self.assertIs(await result(lock.acquire_read(timeout=0)), False)
        self.assertIs(await result(lock.release_write()), True)
        self.assertEqual(await result(lock.holders()), [])

    @in_both_apis
    async def test_lock_manager(self, api, client, result):
        async def locked():
            return [name for name, lock in locks.items() if await result(lock.is_locked())]

        manager = api.LockManager()
        locks = {name: client.lock(self.name + name) for name in "abc"}
        for name, lock in locks.items():
            manager.register_lock(name=name, lock=lock)
        self.assertIs(await result(manager.acquire_all(names=["a", "b"])), True)
        self.assertIs(await result(manager.acquire_all(names=["c"])), True)
        await result(manager.release_all(names=["a", "c"]))
        self.assertEqual(await locked(), ["b"])
        self.assertRaises(lockd.NotHeld, manager.release_all, ["a", "b"])
        with self.assertRaises(lockd.Deadlock):
            await result(manager.acquire_all(["b"]))
        self.assertIs(await result(manager.release_all(names=["b"])), True)
        self.assertEqual(await locked(), [])
        self.assertEqual(
            manager.stats,
            lockd.LockStats(
                held=0, waiting=0, acquisitions=3, timeouts=0, failures=1, releases=3, lost=0
            ),
        )

    @in_both_apis
    async def test_token_belongs_to_its_name(self, api, client, result):
        names = [self.name + suffix for suffix in "cab"]
        manager = api.LockManager(client)
        manager.register_lock(names[1], client.all(names[:2]))
        await result(manager.acquire_all(names[1:]))
        both = manager.grant(names[1])
        both._hold.tokens = ["7", "9"]  # as on Redis, where each name has its own counter
        self.assertEqual((both.token, both.tokens), (9, {names[0]: 7, names[1]: 9}))
        [holder] = await result(client.lock(names[2]).holders())
        self.assertEqual(manager.grant(names[2]).token, holder.token)


class NodeTest(ContractTests, Case):
    pass


class FakeTest(ContractTests, FakeCase):
    pass
