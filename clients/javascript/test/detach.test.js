// Handing a lock to another process. test/conformance has the cases that all clients share.
import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { ClosedError, HoldEndedError, NotAcquiredError } from '../src/index.mjs';
import test from './timed.js';
import { clientFor, fakeFor, freeAddress, startNodes, until, warningsOf } from './world.js';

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

/** Defines a test for a real node and for the fake. */
function served(title, run) {
  test(title, async parent => {
    for (const [service, start] of Object.entries(SERVICES)) {
      await parent.test(service, t => run({ t, name: title, connect: start(t) }));
    }
  });
}

/** Is `served` with a lock that is already detached. */
function detached(title, run) {
  served(title, async ({ t, name, connect }) => {
    const lock = connect().lock(name);
    const ticket = await lock.run(grant => grant.detach(LONG));
    await run({ t, connect, lock, ticket, worker: connect().resume(ticket) });
  });
}

const OUTAGE = new Error('the broker is down');
const fail = () => Promise.reject(OUTAGE);
const handOn = grant => grant.handOff(ticket => ticket, LONG);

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

// fault:javascript-disposal-is-silent
detached('disposal warns, unless the block has decided', async ({ t, connect, lock, worker }) => {
  const warnings = warningsOf(t);
  {
    await using grant = await worker.acquire();
    grant.check();
  }
  assert.equal(await lock.isLocked(), true);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /^"disposal warns.*" stays held for its ticket.*run\(\).*release\(\)/);
  let next;
  {
    await using grant = await worker.acquire();
    next = handOn(grant);
  }
  {
    await using grant = await connect()
      .resume(await next)
      .acquire();
    await grant.release();
  }
  assert.equal(await lock.isLocked(), false);
  assert.equal(warnings.length, 1);
});

// fault:javascript-late-release-claims-success
detached('a release that frees nothing rejects', async ({ connect, ticket, worker }) => {
  let failed;
  await assert.rejects(worker.run(grant => fail((failed = grant))));
  await assert.rejects(failed.release(), { name: 'NotHeldError', message: /stays held/ });

  const client = connect();
  const closed = await client.resume(ticket).acquire();
  await client.close();
  await assert.rejects(closed.release(), ClosedError);

  const grant = await worker.acquire();
  assert.deepEqual([await grant.release(), await grant.release()], [true, true]);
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

detached('the lock has one holder, before and after a resume', async ({ lock, worker }) => {
  assert.equal((await lock.holders()).length, 1);
  await worker.run(async grant => {
    assert.deepEqual(
      (await lock.holders()).map(({ token }) => token),
      [grant.token],
    );
  });
});

served('a mutex, a read lock and permits pass on as one ticket', async ({ name, connect }) => {
  const [web, rival] = [connect(), connect()];
  const names = ['x', 's', 'p'].map(suffix => `${name}/${suffix}`);
  const [mutex, shared, pool] = names;
  const set = web.all([mutex, web.rwlock(shared).read, web.semaphore(pool, 3, { permits: 2 })]);
  const first = await set.acquire();
  const ticket = await first.detach(LONG);
  assert.match(ticket, /^lockd2\.1\.x\.[\w-]+\.s\.[\w-]+\.2of3\.[\w-]+\.[0-9a-f]{32}$/);
  const assertHeld = async () => {
    const modes = (await set.holders()).map(({ mode, permits }) => `${mode} ${permits}`);
    assert.deepEqual(modes, ['exclusive 0', 'shared 0', 'permits 2']);
    await rival.all([rival.rwlock(shared).read, rival.semaphore(pool, 3)]).run(() => {});
  };
  await assertHeld();
  await assert.rejects(rival.resume(ticket.replace('2of3', '3of3')).acquire(), { code: 'invalid' });
  const worker = connect().resume(ticket);
  await assert.rejects(worker.run(fail), OUTAGE);
  await worker.run(async ({ tokens }) => {
    assert.deepEqual(Object.keys(tokens), names);
    assert.ok(names.every(each => tokens[each] > first.tokens[each]));
    await assertHeld();
    await assert.rejects(worker.acquire(), { name: 'NotAcquiredError', message: /retry later/ });
  });
  assert.deepEqual(await set.holders(), []);
});

served('a handoff resolves to the result of its function', async ({ name, connect }) => {
  const client = connect();
  const enqueue = async ticket => ({ ticket });
  const { ticket } = await client.lock(name).run(grant => grant.handOff(enqueue, LONG));
  assert.match(ticket, /^lockd1\./);
  await client.resume(ticket).run(() => {});
});

// fault:javascript-failed-enqueue-keeps-lock
served('a first handoff that fails frees the lock', async ({ name, connect }) => {
  const lock = connect().lock(name);
  const throwing = () => {
    throw OUTAGE;
  };
  for (const enqueue of [fail, throwing]) {
    await assert.rejects(
      lock.run(grant => grant.handOff(enqueue, LONG)),
      OUTAGE,
    );
    assert.equal(await lock.isLocked(), false);
  }
});

served('a handoff that fails after a close frees the lock', async ({ name, connect }) => {
  const client = connect();
  const grant = await client.lock(name).acquire();
  await assert.rejects(
    grant.handOff(() => client.close().then(fail), LONG),
    OUTAGE,
  );
  assert.equal(await connect().lock(name).isLocked(), false);
});

// fault:javascript-failed-stage-frees
// fault:javascript-handoff-ends-earlier-ticket
detached(
  'a ticket lasts until a later stage resumes',
  async ({ connect, lock, ticket, worker }) => {
    await assert.rejects(
      worker.run(grant => grant.handOff(fail, LONG)),
      OUTAGE,
    );
    assert.equal(await lock.isLocked(), true);
    const next = await worker.run(handOn);
    assert.equal(next, ticket.replace('lockd1', 'lockd2.1.x'));
    assert.equal(await worker.run(handOn), next);

    const client = connect();
    await assert.rejects(client.resume(next).run(fail), OUTAGE);
    await assert.rejects(worker.acquire(), HoldEndedError);
    await client.discard(ticket);
    await client.resume(next).run(() => {});
    assert.equal(await lock.isLocked(), false);
  },
);

detached(
  'a failed handoff of a discarded ticket frees',
  async ({ connect, lock, ticket, worker }) => {
    const grant = await worker.acquire();
    await connect().discard(ticket);
    await assert.rejects(grant.handOff(fail, LONG), OUTAGE);
    assert.equal(await lock.isLocked(), false);
  },
);

detached('a discard frees the lock, and can be repeated', async ({ connect, lock, ticket }) => {
  const client = connect();
  await assert.rejects(client.discard(ticket, { signal: AbortSignal.abort(OUTAGE) }), OUTAGE);
  await assert.rejects(client.discard(ticket, { timeout: 0 }), { name: 'InvalidError' });
  assert.equal(await lock.isLocked(), true);
  assert.equal(await client.discard(ticket), undefined);
  assert.equal(await lock.isLocked(), false);
  assert.equal(await client.discard(ticket), undefined);
  await client.close();
  await assert.rejects(client.discard(ticket), ClosedError);
});

// fault:javascript-fake-discard-ends-work
detached('a discard never ends running work', async ({ connect, lock, ticket, worker }) => {
  const discarded = worker.run(async grant => {
    await connect().discard(ticket);
    assert.equal(await lock.isLocked(), true);
    grant.check();
    throw OUTAGE;
  });
  await assert.rejects(discarded, OUTAGE);
  assert.equal(await lock.isLocked(), false);
});

detached("a worker's max hold leaves the lock", async ({ connect, lock, ticket, worker }) => {
  const hung = connect()
    .resume(ticket, { maxHold: 400 })
    .run(grant => until(() => grant.signal.aborted));
  await assert.rejects(hung, { name: 'LockLostError', message: /max hold/ });
  assert.equal(await lock.tryAcquire(), null);
  await (await until(() => worker.acquire().catch(() => null))).release();
});

test("a fake's worker outlasts the deadline, and then frees the lock by any end", async t => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const cluster = fakeFor(t);
  const client = cluster.client();
  const worker = client.resume(await client.lock('a').run(handOn));
  const late = worker.run(async grant => {
    t.mock.timers.tick(LONG.maxHold);
    await assert.rejects(worker.acquire(), NotAcquiredError);
    grant.check();
    throw OUTAGE;
  });
  await assert.rejects(late, OUTAGE);
  assert.equal(cluster.holders('a'), 0);
});

test('a ticket has one spelling, and no error shows its key', async t => {
  const client = fakeFor(t).client();
  const key = '000102030405060708090a0b0c0d0e0f';
  const locks = count =>
    Array.from({ length: count }, (_, i) => `x.${Buffer.from(`${i}`).toString('base64url')}`);
  const most = `${2 ** 31 - 1}.${locks(64).join('.')}`;
  for (const middle of ['1.x.YQ', '2.s.YQ.4294967295of4294967295.Yg', most]) {
    await assert.rejects(client.resume(`lockd2.${middle}.${key}`).acquire(), HoldEndedError);
  }
  const stages = ['0', '01', '+1', '1e1', '', 2 ** 31].map(stage => `${stage}.x.YQ`);
  const modes = ['X', '', '0of1', '2of1', '01of2', '1of', '1of4294967296'].map(m => `1.${m}.YQ`);
  const lists = ['YQ', '1', '1.x', '1.x.', '1.x.YQ.s', '1.x.YQ.s.YQ', `1.${locks(65).join('.')}`];
  for (const middle of [...stages, ...modes, ...lists]) {
    const ticket = `lockd2.${middle}.${key}`;
    const isInvalid = error => error.name === 'InvalidError' && !error.message.includes(key);
    assert.throws(() => client.resume(ticket), isInvalid, ticket);
    await assert.rejects(client.discard(ticket), isInvalid, ticket);
  }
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
  await client.election('a', 'ann').run(refuses(LONG, /leadership/));
  await client.job('a', {}, refuses(LONG, /job/))();
  await client.lock('c', { minHold: 1 }).run(refuses(LONG, /without minHold/));
  for (const options of [undefined, 600_000, {}, { maxHold: 0 }, { maxHold: Infinity }]) {
    await client.lock('a').run(refuses(options, /maxHold/));
  }
  const ticket = await client.lock('a').run(grant => grant.detach(LONG));
  await assert.rejects(client.resume(ticket).acquire({ timeout: 1000 }), { name: 'InvalidError' });
  assert.throws(() => client.resume(ticket, { minHold: 1000 }), { name: 'InvalidError' });
  await client.lock('b').run(async grant => {
    await assert.rejects(grant.handOff(LONG), { name: 'InvalidError', message: /function/ });
    await assert.rejects(grant.handOff(assert.fail), { name: 'InvalidError', message: /maxHold/ });
    grant.check();
  });
  assert.throws(() => client.resume(undefined), { name: 'InvalidError' });
});
