import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import {
  ClosedError,
  DeadlockError,
  InvalidError,
  LockLostError,
  NotAcquiredError,
  NotHeldError,
  UnavailableError,
} from '../src/index.mjs';
import test from './timed.js';
import {
  clientFor,
  freeAddress,
  large,
  post,
  show,
  startNodes,
  until,
  untilWaiters,
} from './world.js';

const [{ address }] = await startNodes([freeAddress()]);

test('a lock excludes other tasks and clients, and tokens increase', async t => {
  const lock = clientFor(t, address).lock('plain');
  const other = clientFor(t, address).lock('plain');
  const first = await lock.acquire();
  assert.equal(await lock.tryAcquire(), null);
  assert.equal(await other.tryAcquire(), null);
  assert.equal(await other.isLocked(), true);
  const waiting = other.acquire({ timeout: 2 ** 40 }); // too long for setTimeout
  await untilWaiters(address, 'plain', 1);
  await first.release();
  await first.release();
  assert.throws(() => first.check(), NotHeldError);
  assert.ok(first.signal.reason instanceof NotHeldError);
  const second = await waiting;
  assert.ok(second.token > first.token && typeof second.token === 'bigint');
  await second[Symbol.asyncDispose]();
  assert.equal(await lock.isLocked(), false);
});

test('run releases the lock, even if the work fails', async t => {
  const lock = clientFor(t, address).lock('run');
  assert.equal(await lock.run(async () => 7), 7);
  await assert.rejects(
    lock.run(() => {
      throw new RangeError();
    }),
    RangeError,
  );
  assert.equal(await lock.isLocked(), false);
});

test('readers share, and a semaphore counts permits', async t => {
  const client = clientFor(t, address);
  const { read, write } = client.rwlock('rw');
  await Promise.all([read.acquire(), read.acquire()]);
  assert.equal(await write.tryAcquire(), null);
  await client.semaphore('pool', 3, { permits: 2 }).acquire();
  assert.equal(await client.semaphore('pool', 3, { permits: 2 }).tryAcquire(), null);
  assert.equal(await client.semaphore('pool', 3).isLocked(), false);
  assert.ok(await client.semaphore('pool', 3).tryAcquire());
  assert.equal(await client.semaphore('pool', 3).isLocked(), true);
});

test('a timeout or an abort leaves the queue', async t => {
  const lock = clientFor(t, address).lock('waits');
  await lock.acquire();
  await until(() =>
    lock.acquire({ timeout: 50 }).then(assert.fail, error => {
      // The host can stall.
      assert.ok(error instanceof NotAcquiredError || error instanceof UnavailableError);
      return error instanceof NotAcquiredError;
    }),
  );
  await untilWaiters(address, 'waits', 0);
  const controller = new AbortController();
  const reason = new RangeError();
  const aborted = assert.rejects(lock.acquire({ signal: controller.signal }), reason);
  await untilWaiters(address, 'waits', 1);
  controller.abort(reason);
  await aborted;
  await untilWaiters(address, 'waits', 0);
});

test('an acquire that is aborted while it is granted holds nothing', async t => {
  const lock = clientFor(t, address).lock('race');
  const controller = new AbortController();
  await lock.isLocked();
  const acquire = lock.acquire({ signal: controller.signal });
  controller.abort();
  await assert.rejects(acquire, { name: 'AbortError' });
  await lock.acquire();
});

test('names are sent unchanged, and invalid arguments are rejected', async t => {
  const client = clientFor(t, address);
  for (const name of [
    'a/b',
    '100% a%2Fb',
    ' "x"\n',
    '..',
    'ü😀\u2028',
    '__proto__',
    'x'.repeat(512),
  ]) {
    const grant = await client.lock(name).acquire();
    assert.deepEqual(Object.entries(grant.tokens), [[name, grant.token]]);
    const isValidPath = name !== '..';
    if (isValidPath) {
      assert.equal((await show(address, name)).holders.length, 1);
    }
  }
  for (const name of ['', 'a\0', 'a\ud800', 'ü'.repeat(257), 7, undefined]) {
    assert.throws(() => client.lock(name), InvalidError);
  }
  assert.throws(() => client.semaphore('s', 2, { permits: 3 }), InvalidError);
  assert.throws(() => client.lock('s', { maxHold: 100 }), InvalidError);
  assert.throws(() => client.lock('s', { maxHold: 60_000, minHold: 60_001 }), InvalidError);
  assert.throws(() => client.election('s', 'ann', { why: 'x' }), InvalidError);
  assert.throws(() => client.lock('s', { ttl: 5 }), /maxHold/);
  for (const options of [
    { timeout: NaN },
    500,
    null,
    { wait: 500 },
    { within: 'a' },
    { signal: 1 },
  ]) {
    await assert.rejects(client.lock('s').acquire(options), InvalidError);
    await assert.rejects(client.lock('s').tryAcquire(options), InvalidError);
  }
  await assert.rejects(client.election('s', '~reserved').acquire(), InvalidError);
});

test('within reveals a deadlock', async t => {
  const one = clientFor(t, address);
  const two = clientFor(t, address);
  const a = await one.lock('cycle/a').acquire();
  const b = await two.lock('cycle/b').acquire();
  const waiting = one.lock('cycle/b').acquire({ within: a });
  await untilWaiters(address, 'cycle/b', 1);
  await assert.rejects(two.lock('cycle/a').acquire({ within: [b] }), DeadlockError);
  await b.release();
  await waiting;
});

test('an election has one leader, which cannot campaign again', async t => {
  const client = clientFor(t, address);
  const [ann, bob] = ['ann', 'bob'].map(name => client.election('boss', name));
  assert.equal(await ann.leader(), null);
  const term = await ann.acquire();
  const next = bob.acquire();
  await assert.rejects(ann.acquire(), { code: 'leading' });
  assert.equal(await bob.leader(), 'ann');
  await term.release();
  assert.ok((await next).token > term.token);
  assert.equal(await ann.leader(), 'bob');
});

test('all acquires every lock or none', async t => {
  const client = clientFor(t, address);
  const grant = await client.all(['m/b', client.rwlock('m/a').read]).acquire();
  assert.deepEqual(Object.keys(grant.tokens), ['m/b', 'm/a']);
  for (const [name, token] of Object.entries(grant.tokens)) {
    assert.equal((await show(address, name)).holders[0].token, String(token));
  }
  await assert.rejects(client.all(['m/c', 'm/b']).acquire({ timeout: 0 }), NotAcquiredError);
  assert.equal(await client.lock('m/c').isLocked(), false);
});

test('listings show a note, and equal notes do not re-enter the lock', async t => {
  const lock = clientFor(t, address).lock('note', { who: 'anna', why: 'release 4.2' });
  await lock.acquire();
  assert.equal(await lock.tryAcquire(), null);
  const [{ who, why }] = (await show(address, 'note')).holders;
  assert.deepEqual({ who, why }, { who: 'anna', why: 'release 4.2' });
});

test('a forced release is a loss', async t => {
  const grant = await clientFor(t, address).lock('forced').acquire();
  const { signal } = grant;
  await post(address, 'locks/forced/revoke');
  await until(() => signal.aborted);
  assert.ok(signal.reason instanceof LockLostError);
  await assert.rejects(grant.extend(60_000), LockLostError);
  await assert.rejects(grant.release(), LockLostError);
  await grant.release();
});

test('close ends grants and waits', async t => {
  const client = clientFor(t, address);
  const lock = client.lock('closed');
  const grant = await lock.acquire();
  const waiting = assert.rejects(lock.acquire(), ClosedError);
  await client.close();
  await waiting;
  assert.throws(() => grant.check(), ClosedError);
  await grant.release();
  await assert.rejects(lock.acquire(), ClosedError);
  assert.equal(await clientFor(t, address).lock('closed').isLocked(), false);
});

test('one client holds 10,000 locks', large, async t => {
  const client = clientFor(t, address);
  const { signal } = new AbortController();
  const acquires = Array.from({ length: 10_000 }, (_, i) =>
    client.lock(`many/${i}`).acquire({ signal }),
  );
  assert.equal(getEventListeners(signal, 'abort').length, 0);
  const grants = await Promise.all(acquires);
  assert.equal(new Set(grants.map(grant => grant.token)).size, 10_000);
  await Promise.all(grants.map(grant => grant.release()));
});

test('thousands of waiters are granted together', large, async t => {
  const client = clientFor(t, address);
  const names = Array.from({ length: 3000 }, (_, i) => `herd/${i}`);
  const holder = clientFor(t, address);
  await Promise.all(names.map(name => holder.lock(name).acquire()));
  const waiting = Promise.all(names.map(name => client.lock(name).acquire()));
  await untilWaiters(address, names.at(-1), 1);
  await holder.close();
  await waiting;
});
