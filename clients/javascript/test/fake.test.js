// What only the fake does. api.test.js and `lockd-jepsen client --fake` compare it with a cluster.
import assert from 'node:assert/strict';
import { setImmediate as settle } from 'node:timers/promises';
import { LockLostError, NotAcquiredError } from '../src/index.mjs';
import { VirtualTime, track } from './script.js';
import test from './timed.js';
import { clientFor, fakeFor, freeAddress, startNodes, startProxy } from './world.js';

/** Installs fake timers, and returns a function that advances them. */
function fakeTimers(t) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] });
  return async ms => {
    await settle();
    t.mock.timers.tick(ms);
    await settle();
  };
}

test('a refusal has properties that say who was in the way', async t => {
  const pass = fakeTimers(t);
  const cluster = fakeFor(t);
  await cluster.client({ label: 'web' }).lock('a', { who: 'anna', why: 'freeze' }).acquire();
  const since = new Date();
  await pass(1000);
  const details = { lock: 'a', who: 'web for anna', why: 'freeze', queued: false, since };
  await assert.rejects(cluster.client().lock('a').acquire({ timeout: 0 }), details);
});

test('it reads no configuration', async t => {
  process.env.LOCKD_BACKEND = 'local:///run/locks';
  t.after(() => delete process.env.LOCKD_BACKEND);
  const client = fakeFor(t).client({ config: '/missing' });
  await client.lock('a').acquire();
});

test('the holders know of a revocation when it returns, and a waiter is next', async t => {
  const cluster = fakeFor(t);
  const { read, write } = cluster.client().rwlock('a');
  const readers = await Promise.all([read.acquire(), read.acquire()]);
  const signals = readers.map(({ signal }) => signal);
  const writing = write.acquire();
  assert.deepEqual([cluster.holders('a'), cluster.waiters('a')], [2, 1]);
  cluster.revoke('a');
  assert.ok(signals.every(({ reason }) => reason instanceof LockLostError));
  assert.ok((await writing).token > readers[1].token);
});

test('a grant that is revoked on its way is never delivered', async t => {
  const cluster = fakeFor(t);
  const lock = cluster.client().lock('a');
  await lock.isLocked();
  const acquiring = lock.acquire();
  cluster.revoke('a');
  await assert.rejects(acquiring, LockLostError);
});

test('fake timers end a wait, but not a lease', async t => {
  const advance = fakeTimers(t);
  const lock = fakeFor(t).client().lock('a');
  const grant = await lock.acquire();
  const waiting = track(lock.acquire({ timeout: 3_600_000 }));
  await advance(1_800_000);
  assert.deepEqual(waiting, {});
  await advance(1_800_000);
  assert.ok(waiting.error instanceof NotAcquiredError);
  grant.check();
});

test('fake timers end a max hold one safety margin early, and then its min hold', async t => {
  const advance = fakeTimers(t);
  const cluster = fakeFor(t);
  const grant = await cluster.client().lock('a', { maxHold: 60_000, minHold: 60_000 }).acquire();
  await grant.extend(5000); // it never shortens the hold
  await advance(58_999);
  grant.check();
  await advance(1);
  assert.throws(() => grant.check(), /max hold/);
  assert.equal(cluster.holders('a'), 1);
  await advance(1000);
  assert.equal(cluster.holders('a'), 0);
});

test('a hold can be longer than a timer', async t => {
  const advance = fakeTimers(t);
  const maxHold = 2 ** 32;
  const grant = await fakeFor(t).client().lock('a', { maxHold }).acquire();
  await advance(2 ** 31);
  grant.check();
});

test('while it is open, it serves the clients and jobs that a module made at import', async t => {
  const [{ address }] = await startNodes([freeAddress()]);
  const proxy = await startProxy(address);
  const client = clientFor(t, proxy.address);
  const lock = client.lock('a');
  const clock = new VirtualTime(t);
  const job = client.job('a', { schedule: '@every 1h' }, () => lock.isLocked());
  for (const name of ['first', 'second']) {
    const cluster = fakeFor(t);
    client.job(name, { schedule: '@every 1h' }, assert.fail);
    await clock.pass(1000); // declarations are due
    assert.deepEqual([await job(), await job()], [true, undefined]);
    cluster.nextSlot('a');
    await job();
    assert.equal(cluster.runs('a').length, 2);
    await cluster.close();
  }
  await clock.pass(1000);
  clock.restore();
  assert.equal(proxy.connections, 0);
  await lock.isLocked();
  assert.notEqual(proxy.connections, 0);
});

test('work that never returns does not make a test runner time out in close', async t => {
  const clock = new VirtualTime(t);
  const cluster = fakeFor(t);
  const lock = cluster.client().lock('a');
  const finish = await new Promise(started => lock.run(() => new Promise(started)));
  const closed = track(cluster.close());
  await clock.pass(1500);
  finish();
  assert.deepEqual(closed, { value: undefined });
});
