"""No call acts on a grant that is not its caller's, wherever a block begins and ends."""

import asyncio
import contextlib
import gc
import itertools
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from functools import partial

from world import Case, cpython_only, in_thread, lockd, until


def block(lock):
    with lock as grant:
        yield grant


def stacked_block(lock):
    with contextlib.ExitStack() as stack:
        yield stack.enter_context(lock)


def is_held(grant):
    try:
        return grant.check() > 0
    except lockd.NotHeld:
        return False


class OwnershipTest(Case):
    def setUp(self):
        super().setUp()
        self.slots = self.client().semaphore(self.name, 10)

    def assert_caller_has_nothing(self):
        self.assertFalse(self.slots.owned())
        self.assertRaises(lockd.NotHeld, self.slots.release)
        self.assertRaises(lockd.NotHeld, self.slots.extend, 5)

    def test_another_thread_has_nothing(self):
        self.slots.acquire()
        with self.slots as grant:
            in_thread(self.assert_caller_has_nothing)()
            in_thread(copy_context().run, self.assert_caller_has_nothing)()
            grant.check()
        self.assertTrue(self.slots.owned())

    def test_later_thread_does_not_inherit_a_grant(self):
        in_thread(self.slots.acquire)()
        for _ in range(5):  # these reuse its identifier
            in_thread(self.assert_caller_has_nothing)()

    def test_another_task_on_the_thread_has_nothing(self):
        async def stranger():
            self.assert_caller_has_nothing()

        async def main():
            self.slots.acquire()
            await asyncio.create_task(stranger())
            self.slots.release()

        asyncio.run(main())

    def test_next_job_of_a_pool_has_nothing(self):
        dependency = block(self.slots)
        with ThreadPoolExecutor(1) as pool:
            grant = pool.submit(copy_context().run, next, dependency).result()
            pool.submit(copy_context().run, self.assert_caller_has_nothing).result()
        grant.check()

    def test_shared_context_keeps_each_callers_grants(self):
        """Django's asgiref copies a thread's variables back to the task that awaits it."""
        self.slots.acquire()
        context = copy_context()
        in_thread(context.run, self.assert_caller_has_nothing)()
        for variable, value in context.items():
            variable.set(value)
        self.slots.release()

    def test_sibling_jobs_do_not_share_their_parents_owner(self):
        self.assert_caller_has_nothing()
        first = copy_context()
        second = copy_context()
        first.run(self.slots.acquire)
        second.run(self.assert_caller_has_nothing)
        first.run(self.slots.release)

    def test_grant_of_an_ended_caller_can_be_recovered(self):
        in_thread(self.slots.acquire)()
        [grant] = self.slots.grants
        grant.release()
        self.assertEqual(self.slots.grants, [])
        self.until_lock_has(holders=0, waiters=0)

    def test_grant_can_be_passed_on(self):
        self.slots.acquire()
        in_thread(self.slots.grant.release)()
        self.assert_caller_has_nothing()

    def test_blocks_end_in_any_order_and_anywhere(self):
        def here(function, *args):
            return function(*args)

        def elsewhere(function, *args):
            return in_thread(function, *args)()

        for order, place in itertools.product(itertools.permutations(range(3)), [here, elsewhere]):
            blocks = [block(self.slots()) for _ in order]
            grants = [place(next, generator) for generator in blocks]
            expected = [True, True, True]
            for i in order:
                place(next, blocks[i], None)
                expected[i] = False
                self.assertEqual([is_held(grant) for grant in grants], expected)

    def test_exit_stacks_end_in_any_order(self):
        first = contextlib.ExitStack()
        second = contextlib.ExitStack()
        grants = [first.enter_context(self.slots()), second.enter_context(self.slots())]
        in_thread(first.pop_all().close)()
        self.assertEqual([is_held(grant) for grant in grants], [False, True])
        second.close()
        self.assertFalse(is_held(grants[1]))

    def test_dropped_exit_stack_keeps_the_lock(self):
        with contextlib.ExitStack() as stack:
            grant = stack.enter_context(self.slots)
            stack.pop_all()
        self.addCleanup(grant.release)  # or this thread stays inside the block
        gc.collect()
        self.slots.is_locked()
        self.assertTrue(is_held(grant))

    def test_collected_generator_cleans_up_under_the_lock(self):
        observed = []

        def work(cycle):
            with self.slots as grant:
                try:
                    yield
                finally:
                    self.slots.is_locked()  # an early release would have been handled by now
                    observed.append(is_held(grant))

        cycle = []
        cycle.append(work(cycle))
        next(cycle[0])
        del cycle
        gc.collect()
        self.assertEqual(observed, [True])
        self.until_lock_has(holders=0, waiters=0)

    def test_only_block_can_end_anywhere(self):
        generator = block(self.slots)
        grant = next(generator)
        self.assertRaises(lockd.Ambiguous, self.slots.release)
        in_thread(next, generator, None)()
        self.assertFalse(is_held(grant))
        self.assert_caller_has_nothing()

    def test_threads_end_their_own_blocks_on_a_shared_handle(self):
        with ThreadPoolExecutor(1) as pool:
            theirs = block(self.slots)
            other = pool.submit(next, theirs).result()
            with self.slots as own:
                pool.submit(next, theirs, None).result()
                self.assertEqual([is_held(other), is_held(own)], [False, True])

    def test_statement_ends_its_own_block_on_any_thread(self):
        generator = block(self.slots)
        first = in_thread(next, generator)()
        with self.slots as second:
            next(generator, None)
            self.assertEqual([is_held(first), is_held(second)], [False, True])

    def test_unidentified_end_raises_and_releases_once_all_have_ended(self):
        for end in next, lambda generator: generator.close():
            generator = stacked_block(self.slots)
            first = in_thread(next, generator)()
            with self.slots as second:
                # A collected generator is closed on any thread.
                place = in_thread(end, generator) if end is next else partial(end, generator)
                self.assertRaisesRegex(lockd.Ambiguous, r"lock\(\)", place)
                self.until_lock_has(holders=2, waiters=0)
                self.assertEqual([is_held(first), is_held(second)], [True, True])
            self.until_lock_has(holders=0, waiters=0)

    def test_second_block_of_a_caller_needs_its_own_handle(self):
        with self.slots as outer:
            self.assertRaisesRegex(lockd.Ambiguous, r"lock\(\)", next, block(self.slots))
            self.until_lock_has(holders=1, waiters=0)
            self.assertIs(self.slots.grant, outer)
            with self.slots():
                self.assertRaises(lockd.Ambiguous, self.slots.owned)
            outer.check()
        self.until_lock_has(holders=0, waiters=0)

    def test_decorated_function_can_recurse(self):
        @self.slots
        def descend(depth):
            return descend(depth - 1) if depth else len(self.slots.grants)

        self.assertEqual(descend(2), 3)
        self.until_lock_has(holders=0, waiters=0)

    def test_block_after_an_acquire_might_be_suspended(self):
        self.slots.acquire()
        generator = block(self.slots)
        grant = next(generator)
        self.assertRaises(lockd.Ambiguous, self.slots.owned)
        self.assertRaises(lockd.Ambiguous, self.slots.release)
        self.assertRaises(lockd.Ambiguous, self.slots.extend, 5)
        self.slots.acquire()
        self.slots.release()
        grant.check()

    def test_early_release_spares_the_next_holder(self):
        lock = self.client().lock(self.name)
        with lock as grant:
            self.assertRaises(lockd.Ambiguous, lock.release)
            grant.release()
            self.assertTrue(in_thread(lock.acquire)())
        self.assertTrue(lock.is_locked())

    def test_calls_by_hand_are_exact_or_refused(self):
        first = self.slots.__enter__()
        with self.slots():
            self.assertRaisesRegex(lockd.Ambiguous, r"lock\(\)", self.slots.__enter__)
            separate = self.slots()
            second = separate.__enter__()
        self.slots.__exit__(None, None, None)
        self.assertEqual([is_held(first), is_held(second)], [False, True])
        self.assertRaises(lockd.NotHeld, self.slots.__exit__, None, None, None)
        in_thread(separate.__exit__, None, None, None)()
        self.until_lock_has(holders=0, waiters=0)

    def test_cleanup_of_a_failed_call_by_hand_releases_nothing(self):
        lock = self.client().lock(self.name)(timeout=0)

        def fail_and_clean_up():
            self.assertRaises(lockd.NotAcquired, lock.__enter__)
            self.assertRaises(lockd.Ambiguous, lock.__exit__, None, None, None)

        grant = lock.__enter__()
        in_thread(fail_and_clean_up)()
        grant.check()
        lock.__exit__(None, None, None)

    def test_handle_does_not_retain_its_past_callers(self):
        def work():
            self.slots.acquire()
            grant = weakref.ref(self.slots.grant)
            self.slots.release()
            return grant

        grants = [in_thread(work)() for _ in range(10)]

        def is_collected():
            gc.collect()
            return grants[0]() is None

        until(is_collected)

    @cpython_only
    def test_interrupt_at_every_line_leaves_nothing(self):
        lock = self.client().lock(self.name)
        rival = self.client().lock(self.name)
        lock.is_locked()

        def interrupt_at(position):
            events = itertools.count()

            def trace(frame, event, arg):
                if not frame.f_globals["__name__"].startswith("lockd"):
                    return None
                if next(events) == position:
                    raise KeyboardInterrupt
                return trace

            return trace

        for position in itertools.count():
            sys.settrace(interrupt_at(position))
            try:
                with lock:
                    pass
            except KeyboardInterrupt as error:
                interrupt = error  # a notebook keeps the traceback, and so its frames
            else:
                break
            finally:
                sys.settrace(None)
            with rival(timeout=30):
                self.assertFalse(lock.owned(), interrupt)
        self.assertGreater(position, 100)
