// What must be the same with a real cluster and with the fake.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { ConflictError, DeadlockError, InvalidError, NotHeldError } from '../src/index.mjs';
import test from './timed.js';
import { clientFor, fakeFor, freeAddress, post, show, startNodes, until } from './world.js';

const [{ address }] = await startNodes([freeAddress()]);

function realCluster(t) {
  return {
    client: options => clientFor(t, address, options),
    revoke: name => post(address, `locks/${encodeURIComponent(name)}/revoke`),
    waiters: async name => (await show(address, name)).waiters.length,
  };
}

/** Defines a test for each kind of cluster. */
function both(name, run) {
  test(`real: ${name}`, t => run(realCluster(t), t));
  test(`fake: ${name}`, t => run(fakeFor(t), t));
}

function untilWaiters(cluster, name, count) {
  return until(async () => (await cluster.waiters(name)) === count);
}

async function revoke(cluster, name, grant) {
  await cluster.revoke(name);
  await until(() => grant.signal.aborted);
}

both("a loss keeps the work's exception as its cause", async cluster => {
  const failure = new RangeError('the work failed');
  const running = cluster
    .client()
    .lock('cause')
    .run(async grant => {
      await revoke(cluster, 'cause', grant);
      throw failure;
    });
  await assert.rejects(running, { name: 'LockLostError', cause: failure });
});

both('a new reader queues behind a waiting writer', async cluster => {
  const lock = cluster.client().rwlock('fair');
  const reader = await lock.read.acquire();
  const writing = lock.write.acquire();
  await untilWaiters(cluster, 'fair', 1);
  assert.equal(await lock.read.tryAcquire(), null);
  await reader.release();
  await (await writing).release();
  assert.equal(await lock.isLocked(), false);
});

both('a name has one kind at a time, and the lowest limit of its holders', async cluster => {
  const client = cluster.client();
  await client.semaphore('kind', 2).acquire();
  await assert.rejects(client.lock('kind').tryAcquire(), error => {
    return (
      error instanceof ConflictError &&
      error instanceof InvalidError &&
      error.code === 'kind_conflict' &&
      error.message.startsWith('"kind": ')
    );
  });
  assert.ok(await client.semaphore('kind', 3).tryAcquire());
  assert.equal(await client.semaphore('kind', 3).tryAcquire(), null);
});

both('a waiter for several locks keeps its position in each queue', async cluster => {
  const client = cluster.client();
  const holder = await client.lock('several/a').acquire();
  const waiting = client.all(['several/a', 'several/b']).acquire();
  await untilWaiters(cluster, 'several/b', 1);
  assert.equal(await client.lock('several/b').tryAcquire(), null);
  assert.equal(await client.lock('several/b').isLocked(), true);
  await holder.release();
  await waiting;
  await assert.rejects(client.all(['twice', 'twice']).acquire(), InvalidError);
});

both('a nested acquire is a deadlock only if no other holder can free the lock', async cluster => {
  const client = cluster.client();
  const mutex = client.lock('nested');
  await assert.rejects(mutex.acquire({ within: await mutex.acquire() }), DeadlockError);

  const pool = client.semaphore('nested/pool', 2);
  const first = await pool.acquire();
  const second = await pool.acquire();
  const waiting = pool.acquire({ within: first });
  await untilWaiters(cluster, 'nested/pool', 1);
  await assert.rejects(pool.acquire({ within: second }), DeadlockError);
  await second.release();
  await waiting;
});

both('a nested wait for one lock passes a set that waits for its outer lock', async cluster => {
  const client = cluster.client();
  const [a, b] = [client.lock('pass/a'), client.lock('pass/b')];
  const [within, blocker] = [await a.acquire(), await b.acquire()];
  const together = client.all([a, b]).acquire();
  await untilWaiters(cluster, 'pass/b', 1);
  await assert.rejects(a.tryAcquire({ within }), DeadlockError);
  await assert.rejects(a.acquire({ within }), DeadlockError);
  await Promise.all([b.run(() => {}, { within }), blocker.release()]);
  assert.equal(await b.tryAcquire({ within }), null);
  await assert.rejects(client.all([b, 'pass/c']).acquire({ within }), DeadlockError);
  await b.run(() => {}, { within });
  await within.release();
  await together;
});

both('a min hold outlasts the release and the client, but not an operator', async cluster => {
  const client = cluster.client();
  await client.lock('min', { minHold: 600_000 }).run(() => {});
  await client.close();
  const rival = cluster.client().lock('min');
  assert.equal(await rival.tryAcquire(), null);
  await cluster.revoke('min');
  assert.ok(await rival.tryAcquire());
});

both('wanted aborts for a waiter, even an earlier one', async cluster => {
  const lock = cluster.client().lock('wanted');
  const grant = await lock.acquire();
  const waiting = lock.acquire();
  await untilWaiters(cluster, 'wanted', 1);
  await until(() => grant.wanted.aborted);
  await grant.release();
  assert.equal((await waiting).wanted.aborted, false);
});

both('a semaphore asks only as many holders as it needs', async cluster => {
  const pool = cluster.client().semaphore('asked', 2);
  const grants = [await pool.acquire(), await pool.acquire()];
  const asked = () => grants.filter(grant => grant.wanted.aborted).length;
  const waiting = [pool.acquire()];
  await until(() => asked() > 0);
  await untilWaiters(cluster, 'asked', 1);
  assert.equal(asked(), 1);
  waiting.push(pool.acquire());
  await until(() => asked() === 2);
  await Promise.all([...grants.map(grant => grant.release()), ...waiting]);
});

both('values outlive their grant, and an empty one deletes', async cluster => {
  const lock = cluster.client().lock('value');
  assert.equal(await lock.load(), null);
  const grant = await lock.acquire();
  await Promise.all(['one', 'two', '\ufeffü\0'].map(value => grant.store(value)));
  await grant.release();
  await assert.rejects(grant.store('late'), NotHeldError);
  const { value, token, age } = await lock.load();
  assert.deepEqual([value, token, typeof age], ['\ufeffü\0', grant.token, 'number']);
  await lock.run(next => next.store(''));
  assert.equal(await lock.load(), null);
  assert.equal(await lock.loadBytes(), null);
});

both('values can be bytes, which load does not mangle', async cluster => {
  const lock = cluster.client().lock('bytes');
  const grant = await lock.acquire();
  for (const bytes of [Uint8Array.of(0x61), Uint8Array.of(0, 0xff, 1).subarray(1)]) {
    await grant.store(bytes);
    assert.deepEqual((await lock.loadBytes()).value, bytes);
  }
  await assert.rejects(lock.load(), /loadBytes/);
  for (const value of [7, undefined, '\ud800', 'x'.repeat(4097), new Uint8Array(4097)]) {
    await assert.rejects(grant.store(value), InvalidError);
  }
});

both('a store needs an exclusive lock, and does not guess which', async cluster => {
  const client = cluster.client();
  const { read } = client.rwlock('which/read');
  const grant = await client.all(['which/a', 'which/b', read]).acquire();
  await assert.rejects(grant.store('x'), InvalidError);
  await assert.rejects(grant.store('x', 'other'), InvalidError);
  await assert.rejects(grant.store('x', 'which/read'), { code: 'mode_conflict' });
  await grant.store('x', 'which/b');
  assert.equal((await client.lock('which/b').load()).token, grant.tokens['which/b']);
});

both('several locks are locked if any is, and have no common value', async cluster => {
  const client = cluster.client();
  const pool = client.semaphore('any/pool', 1);
  const all = client.all(['any/a', pool]);
  assert.equal(await all.isLocked(), false);
  await pool.acquire();
  assert.equal(await all.isLocked(), true);
  await assert.rejects(all.load(), InvalidError);
  await assert.rejects(all.loadBytes(), InvalidError);
});

both('all rejects what cannot be acquired together', async cluster => {
  const client = cluster.client();
  const wrong = [
    'ab',
    [],
    [''],
    Array.from({ length: 65 }, (_, i) => `many/${i}`),
    [client.rwlock('a')],
    [client.election('a', 'ann')],
    [client.lock('a', { maxHold: 600_000 })],
    [cluster.client().lock('a')],
  ];
  for (const locks of wrong) {
    assert.throws(() => client.all(locks), InvalidError);
  }
});

both('work can close its client, and keeps using its locks', async cluster => {
  const client = cluster.client();
  const lock = client.lock('outlasts');
  const rival = cluster.client().lock('outlasts/plain');
  const plain = await client.lock('outlasts/plain').acquire();
  const value = await lock.run(async grant => {
    await client.close();
    assert.equal(grant.signal.reason.code, 'closed');
    await assert.rejects(lock.acquire({ within: plain }), { code: 'closed' });
    await client.lock('outlasts/inner').run(() => grant.store('saved'), { within: grant });
    assert.equal(await rival.isLocked(), true);
    return (await lock.load()).value;
  });
  assert.deepEqual([value, await rival.isLocked()], ['saved', false]);
});

both('holders have their permits and notes', async cluster => {
  const client = cluster.client({ label: 'web-1' });
  const pool = client.semaphore('who/pool', 5, { permits: 2, who: 'anna', why: 'import' });
  const rwlock = client.rwlock('who/rw');
  assert.deepEqual(await rwlock.holders(), []);
  const [a, b] = [await pool.acquire(), await rwlock.read.acquire()];
  const holders = await client.all(['who/pool', 'who/rw']).holders();
  assert.ok(holders.every(({ label, held }) => label === 'web-1' && held >= 0));
  assert.deepEqual(
    holders.map(({ label, held, ...rest }) => rest),
    [
      { name: 'who/pool', mode: 'permits', permits: 2, token: a.token, who: 'anna', why: 'import' },
      { name: 'who/rw', mode: 'shared', permits: 0, token: b.token, who: '', why: '' },
    ],
  );
});

both('a mutex lists all holders of its name', async cluster => {
  const client = cluster.client();
  const { read } = client.rwlock('who/readers');
  await Promise.all([read.acquire(), read.acquire()]);
  assert.equal((await client.lock('who/readers').holders()).length, 2);
});

both('a refusal says whether the client itself holds the lock', async cluster => {
  const [lock, rival] = [1, 2].map(() => cluster.client().lock('own'));
  const refusal = () => lock.acquire({ timeout: 0 }).catch(error => error.message);
  assert.match(await lock.run(refusal), /this client itself holds "own"/);
  assert.doesNotMatch(await rival.run(refusal), /itself/);
});

both("a job's lock can be built from its arguments", async cluster => {
  const rival = cluster.client().lock('order/17');
  const job = cluster.client().job('ship', { lock: order => order.lock }, () => rival.isLocked());
  assert.equal(await job({ lock: 'order/17' }), true);
  assert.equal(await job({ lock: 'order/18' }), false);
  await assert.rejects(job({}), InvalidError);
});

both('work that would run after the release is refused', async cluster => {
  const lock = cluster.client().lock('generator');
  await assert.rejects(
    lock.run(async function* () {}),
    InvalidError,
  );
  assert.equal(await lock.isLocked(), false);
});

both('onReport reports every outcome', async cluster => {
  const reports = [];
  const lock = cluster.client({ onReport: report => reports.push(report) }).lock('hook');
  const grant = await lock.acquire();
  await lock.tryAcquire();
  await assert.rejects(lock.acquire({ within: grant }), DeadlockError);
  const waiting = lock.acquire();
  await untilWaiters(cluster, 'hook', 1);
  await grant.release();
  await waiting;
  await until(() => reports.length === 4);
  assert.ok(reports.every(({ names, wait }) => names.join() === 'hook' && wait >= 0));
  assert.deepEqual(
    reports.map(({ outcome, queued }) => `${outcome} ${queued}`),
    ['acquired false', 'not_acquired false', 'failed false', 'acquired true'],
  );
});

both('an onReport that throws, rejects or hangs does not affect the lock', async cluster => {
  const hooks = {
    throws: () => assert.fail('broken hook'),
    rejects: () => Promise.reject(new Error('broken hook')),
    hangs: () => new Promise(() => {}),
  };
  for (const [name, onReport] of Object.entries(hooks)) {
    const warned = name === 'hangs' ? undefined : once(process, 'warning');
    const lock = cluster.client({ onReport }).lock(name);
    await lock.run(async grant => {
      await warned;
      grant.check();
    });
    assert.equal(await lock.isLocked(), false);
  }
});
