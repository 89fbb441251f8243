import assert from 'node:assert/strict';
import { ForbiddenError, LockLostError, UnavailableError } from '../src/index.mjs';
import { LIMITS } from '../src/protocol.js';
import { scripted, track } from './script.js';

const WINDOW = 1024;

scripted('a reconnect reattaches the session, and repeats its requests unchanged', async node => {
  await node.hold({ stamp: '02' });
  await node.send({ event: 'other', seen: 3, stamp: '01' });
  const [line] = await node.acquire({ timeout: 5000 });
  assert.deepEqual([line.seen, line.wait_ms], [3, 5000]);
  assert.deepEqual(await node.reconnect(), {
    ...node.hello,
    session: '7',
    seen: 3,
    stamp: '02',
    cluster: 'c1',
  });
  assert.deepEqual(await node.sent(), [line]);
});

scripted('a read is brief unless it needs the lists, even in a retry', async node => {
  const lock = node.client.lock('a');
  const briefs = async () => (await node.sent()).map(line => line.brief);
  [lock.isLocked(), lock.load(), node.client.rwlock('a').holders()].forEach(track);
  track(node.client.election('a', 'ann').leader());
  assert.deepEqual(await briefs(), [true, true, false, true]);
  await node.reconnect();
  assert.deepEqual(await briefs(), [true, true, false, true]);
});

scripted(
  'each max hold aborts its signal before it ends, without a check or an event',
  async node => {
    const signals = [];
    for (const ms of [2100, 1100, 3100]) {
      const grant = await node.hold({ until_ms: node.time + ms });
      signals.push(grant.signal);
    }
    for (const aborted of [
      [false, true, false],
      [true, true, false],
      [true, true, true],
    ]) {
      await node.pass(1000);
      assert.deepEqual(
        signals.map(signal => signal.aborted),
        aborted,
      );
    }
  },
);

// fault:javascript-no-margin
// fault:javascript-lease-from-response
scripted('a lease counts from the first attempt, less the margin', async node => {
  const [line, outcome] = await node.acquire();
  const sent = node.time;
  await node.reconnect();
  await node.grant(line, { at_ms: sent });
  node.time = sent + 8999;
  outcome.value.check();
  node.time++;
  assert.throws(() => outcome.value.check(), LockLostError);
});

scripted('a late response does not shorten the lease', async node => {
  const [slow] = await node.acquire();
  await node.pass(1000);
  const grant = await node.hold();
  await node.respond(slow, { status: 'queued', at_ms: node.time - 500 });
  node.time += 8900;
  grant.check();
});

// fault:javascript-max-hold-ignored
scripted('a slow request does not cut a max hold short', async node => {
  const began = node.time;
  const grants = [];
  for (const lasts of [5000, 6000]) {
    const [line, outcome] = await node.acquire();
    await node.grant(line, { until_ms: began + lasts });
    grants.push(outcome.value);
  }
  await node.pass(100);
  const [slow] = await node.acquire();
  await node.pass(2000);
  await node.respond(slow, { status: 'queued' });
  for (const [i, grant] of grants.entries()) {
    node.time = began + 4499 + 900 * i;
    grant.check();
    node.time++;
    assert.throws(() => grant.check(), LockLostError);
  }
});

scripted('renewals keep a grant, but a late one does not revive it', async node => {
  const grant = await node.hold();
  for (let round = 0; round < 5; round++) {
    await node.pass(3300);
    await node.respond(await node.next('renew'));
  }
  await node.pass(3300);
  const late = await node.next('renew');
  grant.check();
  node.time += 6000;
  await node.respond(late, { at_ms: node.time - 6000 });
  assert.throws(() => grant.check(), LockLostError);
});

scripted('extend never shortens a hold, and reports a loss', async node => {
  const grant = await node.hold({ until_ms: node.time + 2000 });
  for (const ms of [5000, 2000]) {
    track(grant.extend(ms));
    await node.respond(await node.next('extend'), { until_ms: node.time + ms });
  }
  await node.pass(3000);
  const extended = track(grant.extend(5000));
  await node.respond(await node.next('extend'), { status: 'not_held', error: 'not held' });
  assert.ok(extended.error instanceof LockLostError && grant.signal.aborted);
});

scripted('a release reports a loss that the client had not noticed', async node => {
  const released = track((await node.hold()).release());
  await node.respond(await node.next('release'), { status: 'not_held', error: 'not held' });
  assert.ok(released.error instanceof LockLostError);
});

for (const [maxHold, result] of [
  [60_000, 'value'],
  [100, 'error'],
]) {
  scripted(`a stale grant with ${maxHold} ms left needs a renewal`, async node => {
    const [line, outcome] = await node.acquire();
    await node.respond(line, { status: 'queued' });
    node.time += 9500;
    await node.handOver(line, { until_ms: node.time + maxHold });
    assert.deepEqual(outcome, {});
    await node.respond(await node.next('renew'));
    assert.deepEqual(Object.keys(outcome), [result]);
  });
}

for (const [wait, maxHold, renews, left] of [
  [1000, 1000, false, 800],
  [2000, 1000, true, 800],
  [2000, 3000, false, 2500],
]) {
  scripted(`after a wait of ${wait} ms, a max hold of ${maxHold} lasts ${left}`, async node => {
    const outcome = track(node.client.lock('a', { maxHold }).acquire());
    const line = await node.next('acquire');
    await node.respond(line, { status: 'queued' });
    node.time += wait;
    await node.handOver(line, { until_ms: node.time + maxHold });
    if (renews) {
      await node.respond(await node.next('renew'));
    }
    node.time += left - 1;
    outcome.value.check();
    node.time++;
    assert.throws(() => outcome.value.check(), LockLostError);
  });
}

scripted('a grant that overtakes the response waits for it', async node => {
  const [line, outcome] = await node.acquire();
  await node.handOver(line);
  assert.deepEqual(outcome, {});
  await node.respond(line, { status: 'queued' });
  outcome.value.check();
});

scripted('a loss that overtakes its grant is remembered', async node => {
  const [line, outcome] = await node.acquire();
  await node.send({ event: 'lost', seen: 1, grant: String(line.id), status: 'forced' });
  await node.pass(200);
  await node.grant(line);
  assert.ok(outcome.error instanceof LockLostError);
});

scripted('a client that is behind renews immediately, one renewal at a time', async node => {
  await node.send({ event: 'behind' });
  await node.send({ event: 'behind' });
  await node.next('renew');
});

scripted('a retry repeats the line once, after the pause', async node => {
  const [line] = await node.acquire();
  await node.send({ id: line.id, status: 'retry', retry_ms: 500 });
  await node.pass(400);
  assert.deepEqual(await node.sent(), []);
  await node.pass(400);
  assert.deepEqual(await node.sent(), [line]);
});

scripted('a wait that the node does not end is abandoned', async node => {
  const [line, outcome] = await node.acquire({ timeout: 500 });
  await node.respond(line, { status: 'queued' });
  await node.pass(1400);
  assert.deepEqual(outcome, {});
  await node.pass(200);
  assert.ok(outcome.error instanceof UnavailableError); // the lock might be free by now
  assert.equal((await node.next('abandon')).target, line.id);
});

scripted(
  'the window waits for its oldest request, and acquires have different salts',
  async node => {
    for (let i = 0; i <= WINDOW; i++) {
      track(node.client.lock('a').acquire());
    }
    const lines = await node.sent();
    assert.equal(lines.length, WINDOW);
    assert.ok(lines.some(line => line.salt !== lines[0].salt));
    await node.respond(lines[1], { status: 'queued' });
    assert.deepEqual(await node.sent(), []);
    await node.grant(lines[0]);
    assert.equal((await node.next('acquire')).mark, lines[2].id);
  },
);

for (const end of [{ event: 'ended', error: 'expired' }, { status: 'old_seq' }]) {
  scripted(
    `after ${end.event ?? end.status}, grants are lost and a wait continues in a new session`,
    async node => {
      const grant = await node.hold();
      const { signal } = grant;
      const [line] = await node.acquire({ timeout: 5000 });
      await node.pass(1000);
      await node.send({ id: line.id, ...end });
      assert.ok(signal.reason instanceof LockLostError);
      const hello = await node.accept();
      assert.deepEqual([hello.session, hello.cluster], [undefined, 'c1']);
      assert.notEqual(hello.secret, node.hello.secret);
      const again = await node.next('acquire');
      assert.equal(again.wait_ms, 4000);
    },
  );
}

scripted('the end of a session forgets no request', async node => {
  const grant = await node.hold();
  const [waiting] = await node.acquire();
  await node.respond(waiting, { status: 'queued' });
  const sentStore = track(grant.store('first'));
  const queuedStore = track(grant.store('second'));
  await node.next('store');
  const retriedExtend = track(grant.extend(5000));
  await node.send({ id: (await node.next('extend')).id, status: 'retry', retry_ms: 500 });
  const backlog = Array.from({ length: WINDOW }, () => track(grant.extend(5000)));
  track(node.client.lock('b').isLocked());
  await node.sent();
  await node.send({ event: 'ended', error: 'expired' });
  for (const { error } of [sentStore, queuedStore, retriedExtend, ...backlog]) {
    assert.ok(error instanceof LockLostError, `got ${error}, want a LockLostError`);
  }
  await node.accept();
  const resent = await node.sent();
  assert.deepEqual(resent.map(line => line.op).sort(), ['acquire', 'inspect']);
});

scripted('a rejection by every node spares a valid lease', async node => {
  const rejection = { event: 'error', status: 'forbidden', error: 'revoked' };
  const grant = await node.hold();
  const [, waiting] = await node.acquire();
  await node.send(rejection);
  await node.pass(200);
  grant.check();
  node.time += 10_000;
  await node.send(rejection);
  assert.ok(waiting.error instanceof ForbiddenError);
});

scripted('a node that only answers pings is replaced, and later from the third on', async node => {
  for (const [replaced, timeout] of [1600, 1600, 3200].entries()) {
    await node.acquire();
    await node.pass(timeout);
    assert.equal(node.connections, replaced + 1);
    await node.pass(300);
    await node.accept();
    await node.pass(50);
    for (const line of await node.sent()) {
      await node.grant(line);
    }
  }
});

scripted('fast responses do not reset the timeout while an older request waits', async node => {
  await node.acquire();
  for (let i = 0; i < 2; i++) {
    await node.pass(1900);
    await node.accept();
    track(node.client.lock('b').isLocked());
    for (const line of (await node.sent()).slice(1)) {
      await node.respond(line, { lock: { holders: [] } });
    }
  }
  await node.pass(3000);
  assert.equal(node.connections, 3);
});

scripted('a handshake outlives the call that started it, but no other follows', async node => {
  await node.send({ event: 'ended', error: 'expired' });
  node.hangs = true;
  const lock = node.client.lock('a');
  for (const connections of [2, 3]) {
    for (let i = 0; i < 3; i++) {
      const abort = new AbortController();
      track(lock.acquire({ signal: abort.signal }));
      abort.abort();
      await node.pass(200);
    }
    await node.pass(10_000);
    assert.equal(node.connections, connections);
  }
});

scripted('a blocked event loop is not the fault of the node', async node => {
  await node.acquire();
  node.time += 5000;
  await node.pass(500);
  assert.equal(node.connections, 1);
});

scripted('a name without holders is locked if something else blocks it', async node => {
  const locked = track(node.client.lock('a').isLocked());
  await node.respond(await node.next('inspect'), { lock: { holders: [], blocker: {} } });
  assert.equal(locked.value, true);
});

scripted('several locks together have one max hold', async node => {
  const options = { maxHold: 5000 };
  const locks = ['a', node.client.lock('b'), node.client.lock('c', options)];
  track(node.client.all(locks, options).acquire());
  assert.equal((await node.next('acquire')).max_hold_ms, 5000);
});

scripted(
  'an acquire sends no field that it does not use, which an older node would reject',
  async node => {
    const [line, outcome] = await node.acquire();
    assert.deepEqual(Object.keys(line), ['id', 'mark', 'seen', 'op', 'locks', 'wait_ms', 'salt']);
    await node.grant(line);
    track(outcome.value.release());
    assert.deepEqual(Object.keys(await node.next('release')), [
      'id',
      'mark',
      'seen',
      'op',
      'grant',
    ]);
  },
);

scripted('run returns its result even if no node confirms the release', async node => {
  const outcome = track(node.client.lock('a').run(() => 7));
  await node.grant(await node.next('acquire'));
  await node.next('release');
  await node.pass(4400);
  assert.deepEqual(outcome, {});
  await node.pass(200);
  assert.deepEqual(outcome, { value: 7 });
});

scripted('only the first read of wanted subscribes', async node => {
  const grant = await node.hold();
  assert.deepEqual(await node.sent(), []);
  assert.equal(grant.wanted, grant.wanted);
  const watch = await node.next('watch');
  await node.send({ event: 'wanted', seen: 1, grant: watch.grant });
  assert.ok(grant.wanted.aborted);
  grant.check();
});

scripted('a release that every node rejects is unconfirmed', async node => {
  const released = track((await node.hold()).release());
  node.time += 10_000;
  await node.send({ event: 'error', status: 'forbidden', error: 'revoked' });
  assert.deepEqual(released, { value: false });
});

scripted('the window waits for its oldest request', async node => {
  for (let i = 0; i <= LIMITS.window; i++) {
    track(node.client.lock('a').isLocked());
  }
  const lines = await node.sent();
  assert.equal(lines.length, LIMITS.window);
  await node.respond(lines[1], { lock: { holders: [] } });
  assert.deepEqual(await node.sent(), []);
  await node.respond(lines[0], { lock: { holders: [] } });
  assert.equal((await node.next('inspect')).mark, lines[2].id);
});

scripted('a loss that overtakes the release is reported', async node => {
  const released = track((await node.hold()).release());
  const release = await node.next('release');
  await node.send({ event: 'lost', seen: 1, grant: release.grant, status: 'forced' });
  await node.respond(release, { status: 'not_held', error: 'not held' });
  assert.ok(released.error instanceof LockLostError, 'want a LockLostError');
});

// A restored cluster might give the grant's ID to another grant.
scripted('a request for an ended grant is not sent', async node => {
  const old = await node.hold({ grant: '9' });
  await node.send({ event: 'ended', error: 'expired' });
  const outcome = track(node.client.lock('a').acquire());
  await node.pass(200);
  await node.accept();
  await node.grant(await node.next('acquire'), { grant: '9' });
  for (const call of [() => old.extend(5000), () => old.store('value'), () => old.release()]) {
    await assert.rejects(call, LockLostError);
  }
  assert.deepEqual(await node.sent(), []);
  outcome.value.check();
});

for (const end of [{ status: 'old_seq' }, { event: 'ended', status: 'seq_reused' }]) {
  scripted(`a copy of the process leaves the session after ${end.status}`, async node => {
    const grant = await node.hold();
    const [line] = await node.acquire();
    await node.send({ id: line.id, ...end });
    assert.throws(() => grant.check(), LockLostError);
    await node.pass(200);
    const hello = await node.accept();
    assert.equal(hello.session, undefined);
    assert.notEqual(hello.secret, node.hello.secret);
    await node.next('acquire');
  });
}
