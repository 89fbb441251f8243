// Handing a lock to another process. test/conformance has the cases that all clients share.
import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { ClosedError, HoldEndedError, NotAcquiredError } from '../src/index.mjs';
import test from './timed.js';
import { clientFor, fakeFor, freeAddress, startNodes, until } from './world.js';

const LONG = { maxHold: 600_000 };

const address = freeAddress();
await startNodes([address]);

const SERVICES = {
  node: t => options => clientFor(t, address, options),
  fake(t) {
    const cluster = fakeFor(t);
    return options => cluster.client(options);
  },
};

/** Defines a test for a real node and for the fake. It gets a lock that is already detached. */
function detached(name, run) {
  test(name, async parent => {
    for (const [service, start] of Object.entries(SERVICES)) {
      await parent.test(service, async t => {
        const connect = start(t);
        const lock = connect().lock(name);
        const ticket = await lock.run(grant => grant.detach(LONG));
        await run({ connect, lock, ticket, worker: connect().resume(ticket) });
      });
    }
  });
}

// fault:javascript-failed-block-frees
detached('only a success frees the lock', async ({ lock, worker }) => {
  const failure = new Error('the export failed');
  await assert.rejects(
    worker.run(() => Promise.reject(failure)),
    failure,
  );
  assert.equal(await lock.tryAcquire(), null);
  assert.equal(await worker.run(() => 'done'), 'done');
  assert.equal(await lock.isLocked(), false);
  const error = await worker.acquire().catch(reason => reason);
  assert.ok(error instanceof HoldEndedError && !(error instanceof NotAcquiredError));
  assert.match(error.message, /does not prove that the work was done/);
});

detached('disposal leaves the lock, unless the block has released', async ({ lock, worker }) => {
  {
    await using grant = await worker.acquire();
    grant.check();
  }
  assert.equal(await lock.isLocked(), true);
  {
    await using grant = await worker.acquire();
    await grant.release();
  }
  assert.equal(await lock.isLocked(), false);
});

detached('a resume does not re-enter', async ({ worker }) => {
  await worker.run(() =>
    assert.rejects(worker.acquire(), { name: 'NotAcquiredError', message: /retry later/ }),
  );
});

detached('a detach ends the grant, but not its work', async ({ connect, worker }) => {
  const client = connect();
  const { ticket, signal } = await worker.run(async grant => {
    const { signal } = grant;
    const ticket = await grant.detach(LONG);
    assert.throws(() => grant.check(), { name: 'NotHeldError', message: /detached/ });
    await assert.rejects(grant.detach(LONG), { name: 'NotHeldError' });
    assert.equal(grant.signal.aborted, false);
    return { ticket, signal };
  });
  assert.equal(signal.aborted, true);
  await assert.rejects(worker.acquire(), HoldEndedError);

  const plain = await client.resume(ticket).acquire();
  const next = await plain.detach(LONG);
  assert.equal(plain.signal.reason.name, 'NotHeldError');
  assert.equal(await plain.release(), true);
  await client.resume(next).run(() => {});
});

detached('a later acquire is not nested in a detached grant', async ({ connect, lock, ticket }) => {
  const client = connect();
  const [{ name }] = await lock.holders();
  await client.resume(ticket).run(async grant => {
    await grant.detach(LONG);
    assert.equal(await client.lock(name).tryAcquire({ within: grant }), null);
  });
});

detached('a close waits for the release that frees', async ({ connect, lock, ticket }) => {
  const client = connect({ backgroundRelease: true });
  await client.resume(ticket).run(() => {});
  await client.close();
  assert.equal(await lock.isLocked(), false);
});

detached('work that a close has stopped leaves the hold', async ({ connect, ticket, worker }) => {
  const client = connect();
  let closed;
  const stopped = client.resume(ticket).run(grant => {
    closed = client.close();
    assert.ok(grant.signal.aborted);
  });
  await assert.rejects(stopped, ClosedError);
  await closed;
  await worker.run(() => {});
});

detached('the max hold frees the lock', async ({ lock, worker }) => {
  await worker.run(grant => grant.detach({ maxHold: 1 }));
  await until(async () => !(await lock.isLocked()));
});

detached('a resumed lock has two holders', async ({ lock, worker }) => {
  assert.equal((await lock.holders()).length, 1);
  await worker.run(async () => assert.equal((await lock.holders()).length, 2));
});

detached('no object shows the key', async ({ ticket, worker }) => {
  const grant = await worker.acquire();
  const error = await worker.acquire().catch(reason => reason);
  const shown = inspect([worker, grant, error], { depth: null, showHidden: true });
  assert.ok(!shown.includes(ticket.split('.')[2]));
});

test("a fake's revocation ends the ticket and its worker's grant", async t => {
  const cluster = fakeFor(t);
  const client = cluster.client();
  const worker = client.resume(await client.lock('a').run(grant => grant.detach(LONG)));
  const revoked = worker.run(() => cluster.revoke('a'));
  await assert.rejects(revoked, { name: 'LockLostError' });
  await assert.rejects(worker.acquire(), HoldEndedError);
});

test('a mistake keeps the grant, and says what to change', async t => {
  const client = fakeFor(t).client();
  const refuses = (options, message) => async grant => {
    await assert.rejects(grant.detach(options), { name: 'InvalidError', message });
    grant.check();
  };
  await client.rwlock('a').read.run(refuses(LONG, /one exclusive lock/));
  await client.semaphore('a', 1).run(refuses(LONG, /one exclusive lock/));
  await client.all(['a', 'b']).run(refuses(LONG, /one exclusive lock/));
  await client.election('a', 'ann').run(refuses(LONG, /leadership/));
  await client.job('a', {}, refuses(LONG, /job/))();
  await client.lock('c', { minHold: 1 }).run(refuses(LONG, /without minHold/));
  for (const options of [undefined, 600_000, {}, { maxHold: 0 }, { maxHold: Infinity }]) {
    await client.lock('a').run(refuses(options, /maxHold/));
  }
  const ticket = await client.lock('a').run(grant => grant.detach(LONG));
  await assert.rejects(client.resume(ticket).acquire({ timeout: 1000 }), { name: 'InvalidError' });
  assert.throws(() => client.resume(undefined), { name: 'InvalidError' });
});
