"""A lock as a decorator either covers the whole call, or is refused."""

import asyncio
import contextvars
import dataclasses
import functools
import inspect
import weakref
from collections import OrderedDict, namedtuple
from contextlib import asynccontextmanager, contextmanager
from datetime import date
from types import SimpleNamespace

from world import Case, lockd


@dataclasses.dataclass
class Order:
    tags: object
    notes: object = dataclasses.field(default=None, repr=False)


class Tenant:
    __slots__ = ("tags",)

    def __init__(self, tags):
        self.tags = tags

    def __format__(self, spec):
        return f"tenant {self.tags}"


class DecoratorTest(Case):
    def setUp(self):
        super().setUp()
        self.lock = self.client().lock(self.name)
        self.async_lock = self.client(kind=lockd.asyncio.Client).lock(self.name)

    def test_plain_function(self):
        @self.lock
        def charge(order, *, amount):
            """Charges."""
            return order, amount, self.lock.owned()

        self.assertEqual(charge(42, amount=5), (42, 5, True))
        self.assertEqual((charge.__name__, charge.__doc__), ("charge", "Charges."))
        self.assertFalse(self.lock.is_locked())

    def test_name_is_filled_in_from_the_arguments(self):
        client = self.client()
        name = self.name + "/{order.real}/{{{unit}}}"
        locks = [client.lock(name), client.rlock(name), client.rwlock(name).read]
        locks += [client.all([self.name, name]), client.election(name, "anna")]
        decorators = [lock(timeout=0) for lock in locks]
        decorators.append(client.job(self.name, lock=decorators[0]))

        def charge(order, unit="eur"):
            return order

        async def charge_async(order, unit="eur"):
            return order

        refusals = lockd.NotAcquired, lockd.NotRun
        with self.client().lock(self.name + "/17/{eur}"):
            for decorator in decorators:
                self.assertRaises(refusals, decorator(charge), order=17)
                self.assertRaises(refusals, asyncio.run, decorator(charge_async)(17))
                self.assertEqual(decorator(charge)(18), 18)
                self.assertRaisesRegex(lockd.Invalid, "address", decorator(charge), 1, object())
                self.assertRaisesRegex(lockd.Invalid, "{order}", decorator, lambda unit: None)

    # fault:python-thread-keeps-an-ended-run
    def test_inherited_run_counts_only_while_it_is_open(self):
        def work():
            inherited = contextvars.copy_context()  # as a new thread does in free-threaded Python
            self.assertEqual(inherited.run(lockd.job_grant).token, lockd.job_grant().token)
            return inherited

        inherited = self.client().job(self.name)(work)()
        self.assertRaises(lockd.NotHeld, inherited.run, lockd.job_grant)

    def named(self, fields):
        """Returns functions that return the name of their lock."""
        client = self.client()
        lock = client.lock(self.name + fields)
        return [
            lock(lambda value: lock.grant.tokens.popitem()[0]),
            client.job(self.name + fields)(lambda value: lockd.job_grant().tokens.popitem()[0]),
        ]

    def test_stable_text_is_that_of_str_format(self):
        values = [None, 1.5, b"{a, b}", "{a, b}", date(2027, 1, 8), ("b", ["{a, c}", 1]), {"a"}]
        values += [{"a": 1}, OrderedDict(b=1, a=2), Order([2, 1], notes={"a", "b"})]
        values += [Tenant("at 0x48"), Tenant({"b": 1, "a": 2})]
        for function in self.named("/{value}"):
            for value in values:
                self.assertEqual(function(value), f"{self.name}/{value}")
        for function in self.named("/{{{value[id]!r:>{value[width]}}}}"):
            self.assertEqual(function({"id": "a", "width": 4}), self.name + "/{ 'a'}")

    # fault:python-unstable-name
    def test_unstable_text_is_refused(self):
        tags = {"a", "b"}
        values = [tags, frozenset(tags), {"a": 1, "b": 2}, {"a": 1, "b": 2}.keys(), [(1, tags)]]
        values += [{"a": tags}, Order(tags), Tenant(tags), SimpleNamespace(order=Order(tags))]
        values += [namedtuple("Row", "tags")(tags), [object()], weakref.ref(Order)]
        for function in self.named("/{value}"):
            for value in values:
                self.assertRaisesRegex(lockd.Invalid, "sorted list|attribute", function, value)
        for function in self.named("/{value!s:.25}"):
            self.assertRaisesRegex(lockd.Invalid, "address", function, object())

    def test_argument_is_not_a_template(self):
        client = self.client()
        name = self.name + "/{tenant}"
        slots = client.semaphore(name, 2)
        for function in (
            slots(lambda tenant: slots.grant),
            client.job(name)(lambda tenant: lockd.job_grant()),
            client.job(self.name, lock=name)(lambda tenant: lockd.job_grant()),
        ):
            self.assertEqual(list(function("{a}").tokens), [self.name + "/{a}"])

    def test_timeout(self):
        @self.lock(timeout=0)
        def work():
            self.fail("two holders")

        with self.client().lock(self.name):
            self.assertRaises(lockd.NotAcquired, work)

    def test_async_function_does_not_block_its_loop(self):
        async def run_twice(lock):
            @lock
            async def work():
                await asyncio.sleep(0.01)  # the other task waits meanwhile
                return lock.grant.check() > 0

            self.assertTrue(inspect.iscoroutinefunction(work))
            return await asyncio.gather(work(), work())

        for lock in self.lock, self.async_lock:
            self.assertEqual(asyncio.run(run_twice(lock)), [True, True])
            self.assertFalse(self.lock.is_locked())

    def test_what_would_run_without_the_lock_is_refused(self):
        def generator():
            yield

        async def async_generator():
            yield

        async def coroutine():
            self.fail("it ran without the lock")

        for lock in self.lock, self.async_lock:
            for function in generator, async_generator, dict, staticmethod(len), classmethod(len):
                self.assertRaises(TypeError, lock, function)
            for function in contextmanager(generator), asynccontextmanager(async_generator):
                self.assertRaises(TypeError, lock, function)
        self.assertRaises(TypeError, self.async_lock, lambda: None)
        self.assertRaises(TypeError, self.lock(functools.wraps(coroutine)(lambda: coroutine())))
        self.assertRaises(TypeError, self.lock(lambda: generator()))
