// What becomes of a grant whose local lease has run out: "Lost locks" in docs/reference/time.md.
import assert from 'node:assert/strict';
import { LockLostError } from '../src/index.mjs';
import { FORMS, scripted, track } from './script.js';
import test from './timed.js';
import { blockEventLoop, fakeFor, until } from './world.js';

const plain = (client, work) => client.lock('a').acquire().then(work);
const plainTerm = (client, work) => client.election('a', 'ann').acquire().then(work);

/** Defines a scripted test that also gets the process's warnings. */
function outage(name, run, options) {
  scripted(name, node => run(node, node.warnings()), options);
}

function isValid(grant) {
  try {
    grant.check();
    return true;
  } catch (error) {
    assert.ok(error instanceof LockLostError, error);
    return false;
  }
}

/** Lets the local lease run out, and resolves to the renewal that follows. */
async function interrupt(node) {
  node.time += 9500;
  await node.pass(50);
  return node.next('renew');
}

/** Interrupts the lease, and confirms that the session has survived. */
async function survive(node) {
  await node.respond(await interrupt(node), { last_event: 0 });
}

/** Serves the client, and resolves to the grants that it releases meanwhile. */
async function releasedWithin(node, ms) {
  return (await node.serve(ms)).map(line => line.grant);
}

// fault:javascript-revoked-grant-revived
outage('a grant is revived only after every event before the renewal', async (node, warnings) => {
  const [kept, revoked] = [await node.hold(), await node.hold({ grant: 'revoked' })];
  await node.respond(await interrupt(node), { last_event: 2 });
  await node.send({ event: 'other', seen: 1 });
  assert.deepEqual([kept, revoked].map(isValid), [false, false]);
  await node.send({ event: 'lost', seen: 2, grant: 'revoked', status: 'forced' });
  assert.deepEqual([kept, revoked].map(isValid), [true, false]);
  assert.deepEqual(warnings, ['grant is valid again: "a"']);
  await assert.rejects(revoked.release(), /an operator released it/);
});

outage('a response without the last event revives nothing', async node => {
  const grant = await node.hold();
  await node.respond(await interrupt(node));
  assert.equal(isValid(grant), false);
});

// fault:javascript-old-renewal-revives
outage('a renewal from before the interruption is followed by a new one', async node => {
  const grant = await node.hold();
  node.time += 8500;
  await node.pass(50);
  const old = await node.next('renew');
  await node.pass(600);
  await node.respond(old, { last_event: 0 });
  assert.equal(isValid(grant), false);
  await node.pass(50);
  await node.respond(await node.next('renew'), { last_event: 0 });
  assert.equal(isValid(grant), true);
});

// fault:javascript-stale-renewal-revives
outage("an expired renewal revives nothing, whatever another request's lease", async node => {
  const grant = await node.hold();
  await node.respond(await interrupt(node), { last_event: 1 });
  node.time += 9500;
  await node.hold();
  await node.send({ event: 'other', seen: 1 });
  assert.equal(isValid(grant), false);
});

// fault:javascript-max-hold-revived
outage('a max hold that ends during a pause is final, even if machine time stops', async node => {
  const at_ms = node.time;
  const [short, long] = [5000, 15_000].map(span => ({ until_ms: at_ms + span }));
  const grants = [await node.hold(short), await node.hold(long)];
  node.time += 20_000;
  await node.respond(await interrupt(node), { last_event: 0, at_ms });
  assert.deepEqual(grants.map(isValid), [false, true]);
  await assert.rejects(grants[0].release(), /max hold/);
  await node.next('release');
});

outage('a max hold counts during an interruption, and after it', async node => {
  const began = node.time;
  const during = await node.hold({ until_ms: began + 11_000 });
  const after = await node.hold({ until_ms: began + 14_000 });
  node.time += 2000;
  await survive(node);
  assert.deepEqual([during, after].map(isValid), [false, true]);
  const { signal } = after;
  await node.serve(2500);
  assert.match(String(signal.reason), /max hold/);
  await assert.rejects(during.release(), /max hold/);
});

// fault:javascript-wind-down-revived
outage('a wind-down is final, even if it arrives during an interruption', async node => {
  const grants = [await node.hold({ grant: 'before' }), await node.hold({ grant: 'during' })];
  await node.send({ event: 'lost', seen: 1, grant: 'before', status: 'ending' });
  const renewal = await interrupt(node);
  await node.send({ event: 'lost', seen: 2, grant: 'during', status: 'ending' });
  await node.respond(renewal, { last_event: 2 });
  assert.deepEqual(grants.map(isValid), [false, false]);
  assert.deepEqual(await node.sent(), []);
  await assert.rejects(grants[1].release(), /last replica/);
  await node.next('release');
});

// fault:javascript-job-revived
outage("a job's grant is never revived", async node => {
  const { grant } = await node.begin(FORMS.job);
  await survive(node);
  assert.equal(isValid(grant), false);
});

// fault:javascript-closing-client-revives
outage('a closing client revives nothing', async node => {
  const grants = [await node.hold(), (await node.begin(FORMS.run)).grant];
  track(node.client.close());
  await survive(node);
  assert.deepEqual(grants.map(isValid), [false, false]);
});

outage('a signal stays aborted, and reports no interruption before its first use', async node => {
  const [before, during, after] = [await node.hold(), await node.hold(), await node.hold()];
  const { signal } = before;
  const renewal = await interrupt(node);
  assert.ok(signal.aborted && during.signal.aborted);
  await node.respond(renewal, { last_event: 0 });
  assert.deepEqual(
    [before, during, after].map(grant => [isValid(grant), grant.signal.aborted]),
    [
      [true, true],
      [true, true],
      [true, false],
    ],
  );
});

outage('a recall during an interruption is not forgotten', async node => {
  const grant = await node.hold();
  const renewal = await interrupt(node);
  const { wanted } = grant;
  const watch = await node.next('watch');
  await node.send({ event: 'wanted', seen: 1, grant: watch.grant });
  await node.respond(renewal, { last_event: 1 });
  assert.ok(wanted.aborted && isValid(grant));
});

outage('nesting follows the present state, but a waiting acquire has failed', async node => {
  const outer = await node.hold();
  const inner = await node.begin((client, work) => client.lock('b').run(work, { within: outer }));
  const [line, waiting] = await node.acquire({ within: outer });
  await node.respond(line, { status: 'queued' });
  node.time += 9500; // no timer runs
  await node.hold();
  await node.serve(100);
  assert.ok(waiting.error instanceof LockLostError);
  assert.ok(isValid(inner.grant) && !inner.grant.signal.aborted);
  await node.acquire({ within: inner.grant });
});

for (const name of ['run', 'election', 'block']) {
  // fault:javascript-run-hides-interruption
  // fault:javascript-response-hides-interruption
  outage(`${name}: work fails for an interruption that only a response reveals`, async node => {
    const work = await node.begin(FORMS[name]);
    node.time += 5000;
    track(node.client.lock('b').isLocked());
    const inspect = await node.next('inspect');
    node.time += 4500; // no timer runs
    await node.respond(inspect, { lock: { holders: [] } });
    await node.serve(100);
    assert.equal(isValid(work.grant), true);
    work.finish();
    await node.respond(await node.next('release'));
    assert.ok(work.outcome.error instanceof LockLostError, 'want a LockLostError');
  });
}

outage('an early release fails like the end of its work', async node => {
  const [first, second] = [await node.begin(FORMS.run), await node.begin(FORMS.block)];
  const renewal = await interrupt(node);
  await assert.rejects(first.grant.release(), LockLostError);
  await node.next('release');
  await node.respond(renewal, { last_event: 0 });
  const released = track(second.grant.release());
  await node.respond(await node.next('release'));
  assert.ok(released.error instanceof LockLostError);
});

outage('a release and a block succeed after a revival', async node => {
  const [first, second] = [await node.hold(), await node.hold()];
  await survive(node);
  const outcomes = [first.release(), second[Symbol.asyncDispose]()].map(track);
  for (const line of await node.sent()) {
    await node.respond(line);
  }
  assert.deepEqual(outcomes, [{ value: true }, { value: undefined }]);
  assert.equal(await first.release(), true);
});

// fault:javascript-release-throws-for-outage
outage('an interrupted release waits for a TTL, and warns once', async (node, warnings) => {
  const grant = await node.hold();
  const renewal = await interrupt(node);
  const outcomes = [grant.release(), grant.release()].map(track);
  await node.next('release');
  await node.respond(renewal, { last_event: 0 });
  assert.equal(isValid(grant), false);
  await node.serve(10_500);
  assert.deepEqual(outcomes, [{ value: false }, { value: false }]);
  assert.equal(
    warnings.filter(text => /^the release of "a" is not confirmed/.test(text)).length,
    1,
  );
});

outage('a close does not confirm an interrupted release', async node => {
  const grant = await node.hold();
  await interrupt(node);
  const released = track(grant.release());
  await node.next('release');
  track(node.client.close());
  await node.pass(100);
  assert.deepEqual(released, { value: false });
});

// The process was blocked, and another client has had the lock meanwhile.
outage("an interrupted release throws if it finds the session's end", async node => {
  const grant = await node.hold();
  await interrupt(node);
  const released = track(grant.release());
  await node.next('release');
  await node.send({ event: 'ended', error: 'expired' });
  assert.ok(released.error instanceof LockLostError);
});

outage("the session's end makes an interrupted grant's release throw", async node => {
  const grant = await node.hold();
  await interrupt(node);
  await node.send({ event: 'ended', error: 'expired' });
  await assert.rejects(grant.release(), /lost: expired/);
});

const { election, ...holders } = { ...FORMS, plain };

for (const [name, form] of Object.entries({ election, plainTerm })) {
  outage(
    `${name}: a leader that never looks keeps its lock, in silence`,
    async (node, warnings) => {
      const { grant } = await node.begin(form);
      await survive(node);
      warnings.length = 0;
      assert.deepEqual([await node.serve(70_000), warnings, isValid(grant)], [[], [], true]);
    },
  );
}

for (const [name, form] of Object.entries(holders)) {
  // fault:javascript-signal-frees-work
  outage(`${name}: an unreleased lock only causes warnings`, async (node, warnings) => {
    const { grant } = await node.begin(form);
    const renewal = await interrupt(node);
    assert.equal(isValid(grant), false);
    assert.ok(grant.signal.aborted);
    await node.respond(renewal, { last_event: 0 });
    warnings.length = 0;
    for (const [ms, count] of [
      [9500, 0],
      [20_000, 1],
      [40_000, 2],
      [1000, 3],
    ]) {
      assert.deepEqual([await node.serve(ms), warnings.length], [[], count]);
    }
    assert.match(warnings[0], /^still holding a lock that was reported lost, because .*: "a"$/);
    assert.equal(isValid(grant), name !== 'job');
  });
}

for (const [ttl, grace] of [
  [5000, 30_000],
  [20_000, 60_000],
]) {
  const run = async (node, warnings) => {
    const work = await node.begin(FORMS.election);
    assert.ok(work.grant.signal);
    node.time += 0.95 * ttl;
    assert.deepEqual(await node.serve(grace - 500), []);
    assert.equal(isValid(work.grant), false);
    assert.deepEqual(await releasedWithin(node, 1000), [work.id]);
    assert.match(warnings.at(-1), new RegExp(`^resigned for a leader .* ${grace} ms: "a"$`));
    work.finish();
    assert.deepEqual([await node.sent(), work.outcome.error?.code], [[], 'lost']);
  };
  // fault:javascript-told-leader-revived
  // fault:javascript-lost-leader-stays
  outage(`with a TTL of ${ttl} ms, a leader makes way ${grace} ms after its signal`, run, { ttl });
}

outage('the grace period starts when a lost leader first asks for its signal', async node => {
  const { grant, id } = await node.begin(plainTerm);
  await node.send({ event: 'lost', seen: 1, grant: id, status: 'ending' });
  for (const ms of [40_000, 20_000, 9500]) {
    assert.deepEqual(await node.serve(ms), []);
    assert.ok(grant.signal.aborted);
  }
  assert.deepEqual(await releasedWithin(node, 1000), [id]);
});

outage('a campaign makes a revived plain term lost again', async node => {
  const { grant, id } = await node.begin(plainTerm);
  await survive(node);
  await node.serve(5000);
  track(node.client.election('a', 'ann').acquire());
  assert.deepEqual([await node.serve(29_500), isValid(grant)], [[], false]);
  assert.deepEqual(await releasedWithin(node, 1000), [id]);
  await assert.rejects(grant.release(), /resigned/);
});

outage('a leader that was told to stop can resign without an error', async node => {
  const { grant } = await node.begin(plainTerm);
  assert.ok(grant.signal);
  await survive(node);
  const resigned = track(grant.release());
  await node.respond(await node.next('release'));
  assert.deepEqual(resigned, { value: true });
});

// fault:javascript-campaign-frees-work
outage("a campaign does not stop its candidate's running work", async node => {
  const { grant } = await node.begin(FORMS.election);
  const renewal = await interrupt(node);
  const campaign = track(node.client.election('a', 'ann').acquire());
  await node.pass(100);
  assert.deepEqual(await node.sent(), []);
  await node.respond(renewal, { last_event: 0 });
  await node.pass(100);
  await node.grant(await node.next('acquire'), { count: 2 });
  await node.respond(await node.next('release'));
  assert.deepEqual([campaign.error?.code, isValid(grant)], ['leading', true]);
});

outage('a term that has expired unnoticed makes its next campaign wait', async node => {
  await node.begin(plainTerm);
  node.time += 9500; // no timer runs
  assert.equal(await node.client.election('a', 'ann').tryAcquire(), null);
});

test('the fake revives a grant after a blocked event loop', async t => {
  const grant = await fakeFor(t).client({ ttl: 500 }).lock('a').acquire();
  blockEventLoop(500);
  assert.equal(isValid(grant), false);
  await until(() => isValid(grant));
});
