"""A manager's `with` block follows the rules of a lock's block, for all its locks."""

import asyncio
import contextlib
from unittest import mock

from test_manager import AsyncOwn, Own, counts, manage
from world import (
    PATIENCE,
    Case,
    FakeCase,
    SlowNode,
    cpython_only,
    in_thread,
    lockd,
    outage,
    until,
)


class BlockTests:
    def names(self):
        return [self.name + "a", self.name + "b"]

    def until_free(self):
        for name in self.names():
            self.until_lock_has(0, 0, name)

    def test_each_name_has_its_own_token(self):
        client, own = self.client(), Own()
        a, b = self.names()
        manager = manage(own=own, **{b: client.all([client.lock(a), client.lock(b)])})
        manager.register_lock("c", client.lock(self.name))
        with manager.hold(["own", b, "c"]) as grants:
            self.assertEqual(grants.keys(), {b, "c"})
            self.assertEqual(grants[b].token, client.lock(b).holders()[0].token)
            self.assertEqual(grants["c"].token, client.lock(self.name).holders()[0].token)
            self.assertTrue(own.is_held)
        self.assertFalse(own.is_held)
        self.assertEqual(counts(manager), {"acquisitions": 3, "releases": 3})
        self.until_free()

    def test_exception_releases_and_is_not_hidden_by_a_loss(self):
        manager = lockd.LockManager(self.client())
        with self.assertLogs("lockd"), self.assertRaises(KeyError), manager.hold(self.names()):
            self.revoke(self.names()[0])
            raise KeyError
        self.assertEqual(counts(manager), {"acquisitions": 2, "releases": 1, "lost": 1})
        self.until_free()

    def test_timeout_leaves_nothing_held(self):
        a, b = self.names()
        manager = lockd.LockManager(self.client())
        with self.client().lock(b):
            with self.assertRaises(lockd.NotAcquired), manager.hold([a, b], timeout=0):
                self.fail("the block ran")
            self.until_lock_has(0, 0, a)

    # fault:python-manager-block-checks-one-lock
    def test_every_grant_tells_of_any_loss(self):
        manager = lockd.LockManager(self.client())
        for lost, kept in self.names(), self.names()[::-1]:
            is_checked = False
            with self.assertRaises(lockd.LockLost), manager.hold(self.names()) as grants:
                self.revoke(lost)
                self.assertTrue(grants[lost].lost.wait(PATIENCE))
                self.assertTrue(grants[kept].lost.is_set())
                self.assertRaises(lockd.LockLost, grants[kept].check)
                self.assertRaises(lockd.LockLost, manager.acquire_all, [self.name])
                self.until_lock_has(1, 0, kept)
                is_checked = True
            self.assertTrue(is_checked)
            self.until_free()

    def test_interruption_fails_the_block_even_after_a_revival(self):
        manager = lockd.LockManager(self.client())
        with self.assertRaises(lockd.LockLost), manager.hold(self.names()) as grants:
            first = grants[self.names()[0]]
            with outage(first):
                pass
        self.until_free()

    def test_close_waits_for_the_block(self):
        client = self.client()
        with lockd.LockManager(client).hold(self.names()) as grants:
            closed = in_thread(client.close)
            self.assertTrue(grants[self.names()[0]].lost.wait(PATIENCE))
            with client.lock(self.name):  # only running work can still acquire
                pass
            for name in self.names():
                self.assertRaises(lockd.Closed, grants[name].check)
                self.until_lock_has(1, 0, name)
        closed()
        self.until_free()

    def test_only_the_block_releases_its_locks(self):
        lock = self.client().lock(self.name)
        manager = manage(a=lock)
        block = manager.hold(["a"])
        with block as grants:
            self.assertRaises(lockd.Ambiguous, lock.release)
            self.assertRaises(lockd.Ambiguous, manager.release_all, ["a"])
            self.assertRaises(lockd.Invalid, contextlib.ExitStack().enter_context, block)
            manager.release_all()
            grants["a"].check()

    def test_blocks_reenter_a_reentrant_lock(self):
        manager = manage(a=self.client().rlock(self.name))
        with manager.hold(["a"]) as outer:
            with contextlib.ExitStack() as stack:
                inner = stack.enter_context(manager.hold(["a"]))
                self.assertEqual(inner["a"].token, outer["a"].token)
            outer["a"].check()
        self.until_lock_has(0, 0)

    def test_interrupt_during_the_entry_releases(self):
        own = Own()
        manager = lockd.LockManager(self.client())
        manager.register_lock("own", own)
        patch = mock.patch("lockd._core.owner.Claim.begin_block", side_effect=KeyboardInterrupt)
        with patch, self.assertRaises(KeyboardInterrupt), manager.hold([*self.names(), "own"]):
            self.fail("the block ran")
        self.assertFalse(own.is_held)
        self.until_free()

    @cpython_only
    def test_interrupt_before_the_first_instruction_of_the_exit_releases(self):
        def interrupt(*_, **__):
            raise KeyboardInterrupt

        block = lockd.LockManager(self.client()).hold(self.names())
        patch = mock.patch.object(vars(type(block))["__exit__"], "_function", interrupt)
        with patch, contextlib.suppress(KeyboardInterrupt), block:
            pass
        self.until_free()

    def test_asyncio_block_releases_when_canceled_and_reports_a_loss(self):
        async def main():
            own, entered = AsyncOwn(), asyncio.Event()
            manager = lockd.asyncio.LockManager(self.client(kind=lockd.asyncio.Client))
            manager.register_lock("own", own)
            a, b = self.names()

            async def work():
                async with manager.hold([a, b, "own"]):
                    entered.set()
                    await asyncio.sleep(PATIENCE)

            task = asyncio.create_task(work())
            await entered.wait()
            task.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await task
            self.assertFalse(own.locked())
            self.until_free()

            with self.assertRaises(lockd.LockLost):
                async with manager.hold([a, b]) as grants:
                    self.revoke(b)
                    self.assertTrue(await grants[a].lost.wait(PATIENCE))
            self.until_free()

        asyncio.run(main())


class NodeTest(BlockTests, Case):
    pass


class FakeTest(BlockTests, FakeCase):
    def test_unconfirmed_releases_do_not_fail_the_work(self):
        node = SlowNode(self)
        manager = lockd.LockManager(node.cluster.client(ttl=PATIENCE))
        no_wait = mock.patch("lockd._core.grant.release_deadline", return_value=0)
        with no_wait, manager.hold(self.names()):
            pass
        until(lambda: len(node.held_back) == 2)
