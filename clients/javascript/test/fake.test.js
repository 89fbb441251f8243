// What only the fake does. api.test.js and `lockd-jepsen --fake` compare it with a real cluster.
import assert from 'node:assert/strict';
import { setImmediate as settle } from 'node:timers/promises';
import { LockLostError, NotAcquiredError } from '../src/index.mjs';
import { FakeCluster } from '../src/testing.mjs';
import { track } from './script.js';
import test from './timed.js';

/** Installs fake timers, and returns a function that advances them. */
function fakeTimers(t) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'] });
  return async ms => {
    await settle();
    t.mock.timers.tick(ms);
    await settle();
  };
}

test('it reads no configuration', async t => {
  process.env.LOCKD_BACKEND = 'local:///run/locks';
  t.after(() => delete process.env.LOCKD_BACKEND);
  const client = new FakeCluster().client({ config: '/missing' });
  await client.lock('a').acquire();
});

test('the holders know of a revocation when it returns, and a waiter is next', async () => {
  const cluster = new FakeCluster();
  const { read, write } = cluster.client().rwlock('a');
  const readers = await Promise.all([read.acquire(), read.acquire()]);
  const signals = readers.map(({ signal }) => signal);
  const writing = write.acquire();
  assert.deepEqual([cluster.holders('a'), cluster.waiters('a')], [2, 1]);
  cluster.revoke('a');
  assert.ok(signals.every(({ reason }) => reason instanceof LockLostError));
  assert.ok((await writing).token > readers[1].token);
});

test('a grant that is revoked on its way is never delivered', async () => {
  const cluster = new FakeCluster();
  const lock = cluster.client().lock('a');
  await lock.isLocked();
  const acquiring = lock.acquire();
  cluster.revoke('a');
  await assert.rejects(acquiring, LockLostError);
});

test('fake timers end a wait, but not a lease', async t => {
  const advance = fakeTimers(t);
  const lock = new FakeCluster().client().lock('a');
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
  const cluster = new FakeCluster();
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
  const grant = await new FakeCluster().client().lock('a', { maxHold }).acquire();
  await advance(2 ** 31);
  grant.check();
});
