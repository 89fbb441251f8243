import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { InvalidError, NotAcquiredError, NotHeldError, UnavailableError } from '../src/index.mjs';
import test from './timed.js';
import { clientFor, freeAddress, large, show, startNodes, until, untilWaiters } from './world.js';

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
  assert.throws(() => client.semaphore('s', 2.5), /limit must be a whole number/);
  assert.throws(() => client.semaphore('s', 2, { permits: 0.5 }), /permits must be a whole number/);
  assert.throws(() => client.semaphore('s', 2 ** 35), /4294967295/);
  assert.throws(() => client.lock('s', { maxHold: 2 ** 64 }), /31536000000/);
  assert.throws(() => client.election('s', 'ann', { why: 'x' }), InvalidError);
  assert.throws(() => client.lock('s', { ttl: 5 }), /maxHold/);
  for (const options of [
    { timeout: NaN },
    500,
    null,
    AbortSignal.abort(),
    { wait: 500 },
    { within: 'a' },
    { signal: 1 },
  ]) {
    await assert.rejects(client.lock('s').acquire(options), InvalidError);
    await assert.rejects(client.lock('s').tryAcquire(options), InvalidError);
  }
  await assert.rejects(client.election('s', '~reserved').acquire(), InvalidError);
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
