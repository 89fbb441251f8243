"""No call acts on a grant that is not its caller's, wherever a block begins and ends."""

import asyncio
import contextlib
import gc
import itertools
import sys
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context

from world import Case, cpython_only, in_thread, lockd, until


def block(lock):
    with lock as grant:
        yield grant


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
            blocks = [block(self.slots) for _ in order]
            grants = [place(next, generator) for generator in blocks]
            expected = [True, True, True]
            for i in order:
                place(next, blocks[i], None)
                expected[i] = False
                self.assertEqual([is_held(grant) for grant in grants], expected)

    def test_exit_stacks_end_in_any_order(self):
        first = contextlib.ExitStack()
        second = contextlib.ExitStack()
        grants = [first.enter_context(self.slots), second.enter_context(self.slots)]
        in_thread(first.pop_all().close)()
        self.assertEqual([is_held(grant) for grant in grants], [False, True])
        second.close()
        self.assertFalse(is_held(grants[1]))

    def test_dropped_exit_stack_keeps_the_lock(self):
        with contextlib.ExitStack() as stack:
            grant = stack.enter_context(self.slots)
            stack.pop_all()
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

    def test_suspended_block_is_ambiguous(self):
        generator = block(self.slots)
        grant = next(generator)
        self.assertRaises(lockd.Ambiguous, self.slots.owned)
        self.assertRaises(lockd.Ambiguous, self.slots.release)
        self.assertRaises(lockd.Ambiguous, self.slots.extend, 5)
        self.slots.acquire()
        self.slots.release()
        grant.check()

    def test_innermost_block_is_the_callers(self):
        def work():
            with self.slots as grant:
                yield
                yield self.slots.grant is grant

        generator = work()
        next(generator)
        self.slots.acquire()
        with self.slots(timeout=60) as outer:
            self.assertIs(self.slots.grant, outer)
        self.slots.release()
        with self.slots:
            self.assertTrue(next(generator))

    def test_early_release_spares_the_next_holder(self):
        lock = self.client().lock(self.name)
        with lock as grant:
            self.assertRaises(lockd.Ambiguous, lock.release)
            grant.release()
            self.assertTrue(in_thread(lock.acquire)())
        self.assertTrue(lock.is_locked())

    def test_calls_by_hand_are_exact_or_refused(self):
        first = self.slots.__enter__()
        with self.slots:
            self.assertRaisesRegex(lockd.Ambiguous, r"lock\(\)", self.slots.__enter__)
            separate = self.slots()
            second = separate.__enter__()
        self.slots.__exit__(None, None, None)
        self.assertEqual([is_held(first), is_held(second)], [False, True])
        self.assertRaises(lockd.NotHeld, self.slots.__exit__, None, None, None)
        in_thread(separate.__exit__, None, None, None)()
        self.until_lock_has(holders=0, waiters=0)

    def test_call_by_hand_is_not_paired_with_an_earlier_lookup(self):
        other = self.client().lock(self.name + "2")
        first = self.slots.__enter__()
        end_first = self.slots.__exit__
        second = other.__enter__()
        end_first(None, None, None)
        self.assertEqual([is_held(first), is_held(second)], [False, True])

    def test_cleanup_of_a_failed_call_by_hand_releases_nothing(self):
        def fail_and_clean_up():
            self.assertRaises(lockd.Ambiguous, self.slots.__enter__)
            self.assertRaises(lockd.Ambiguous, self.slots.__exit__, None, None, None)

        grant = self.slots.__enter__()
        in_thread(fail_and_clean_up)()
        grant.check()
        self.slots.__exit__(None, None, None)

    def test_statement_with_a_long_body_is_paired(self):
        """Its first instruction needs a prefix."""
        source = "def block(lock):\n with lock as grant:\n  yield grant" + "\n  lock.name" * 500
        scope = {}
        exec(source, scope)
        blocks = [scope["block"](self.slots) for _ in range(2)]
        grants = [next(generator) for generator in blocks]
        next(blocks[0], None)
        self.assertEqual([is_held(grant) for grant in grants], [False, True])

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
