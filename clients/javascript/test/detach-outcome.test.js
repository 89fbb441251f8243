// A detach or a resumed grant's release whose response is late, lost or ambiguous.
import assert from 'node:assert/strict';
import { LIMITS } from '../src/protocol.js';
import { FORMS, scripted, track } from './script.js';

const LONG = { maxHold: 600_000 };
const TICKET = `lockd1.YQ.${'0'.repeat(32)}`;

const resume = (client, work) => client.resume(TICKET).run(work);

/** Resolves to a detach in flight. */
async function detaching(node, grant, options) {
  const outcome = track(grant.detach({ ...LONG, ...options }));
  return { outcome, line: await node.next('detach') };
}

/** Checks that the client frees both results of a detach, and resolves to those requests. */
async function withdrawal(node, detach) {
  const [abandon, release, ...others] = await node.sent();
  assert.deepEqual([abandon?.op, release?.op, others], ['abandon', 'release', []]);
  assert.deepEqual(
    [abandon.target, release.grant, release.frees],
    [detach.id, detach.grant, undefined],
  );
  return { abandon, release };
}

const EXPIRED = { event: 'ended', error: 'it has expired' };

/** Resolves to a resumed grant. */
async function resumed(node) {
  const outcome = track(node.client.resume(TICKET).acquire());
  await node.grant(await node.next('acquire'));
  return outcome.value;
}

/** Resolves to the finish that the client sends in a new session. */
async function finishing(node) {
  assert.equal((await node.accept()).session, undefined);
  return node.next('finish');
}

/** Confirms a finish, after which the client closes its session. */
async function confirm(node, finish, fields) {
  await node.respond(finish, fields);
  await node.respond(await node.next('close'));
}

// fault:javascript-unknown-detach-not-withdrawn
// fault:javascript-unknown-detach-keeps-grant
scripted('a detach without a response is withdrawn, and fails its block', async node => {
  const work = await node.begin(FORMS.run);
  const { outcome, line } = await detaching(node, work.grant, { timeout: 100 });
  await node.pass(200);
  assert.equal(outcome.error.name, 'UnavailableError');
  await withdrawal(node, line);
  assert.equal(work.grant.signal.aborted, true);
  await node.respond(line);
  work.finish();
  assert.deepEqual(await node.sent(), []);
  assert.equal(work.outcome.error.name, 'LockLostError');
});

// fault:javascript-mark-passes-unknown-detach
scripted('the mark stays at a canceled detach until its abandon has a response', async node => {
  const controller = new AbortController();
  const { outcome, line } = await detaching(node, await node.hold(), { signal: controller.signal });
  controller.abort();
  await node.pass(100);
  assert.equal(outcome.error, controller.signal.reason);
  const { abandon, release } = await withdrawal(node, line);
  await node.respond(release);
  const [before] = await node.acquire();
  await node.respond(abandon);
  const [after] = await node.acquire();
  assert.deepEqual([before.mark, after.mark], [line.id, before.id]);
});

for (const [when, wait] of [
  ['before its response', 0],
  ['before its abandon', 200],
]) {
  // fault:javascript-detach-outlives-session
  scripted(`a detach whose session ends ${when} is freed by another`, async node => {
    const { outcome, line } = await detaching(node, await node.hold(), { timeout: 100 });
    await node.pass(wait);
    // The first of the new sessions ends too, before its finish has a response.
    let finish;
    for (let i = 0; i < 2; i++) {
      await node.send(EXPIRED);
      finish = await finishing(node);
      assert.deepEqual(
        [finish.name, finish.hold_key, finish.stage],
        ['a', line.hold_key, undefined],
      );
    }
    await confirm(node, finish);
    assert.match(outcome.error.message, /outcome is unknown/);
  });
}

// fault:javascript-unknown-handoff-frees
scripted("a later stage's handoff that ends with its session is not finished", async node => {
  const outcome = track((await resumed(node)).handOff(assert.fail, LONG));
  const { names, stage } = await node.next('detach');
  assert.deepEqual([names, stage], [['a'], 1]);
  await node.send(EXPIRED);
  assert.equal(outcome.error.name, 'LockLostError');
  assert.equal(node.connections, 1);
});

scripted('a failed handoff waits for its finish for a TTL', async node => {
  const warnings = node.warnings();
  const failure = new Error('the broker is down');
  const outcome = track((await node.hold()).handOff(() => Promise.reject(failure), LONG));
  await node.respond(await node.next('detach'));
  await finishing(node);
  node.refuses = true;
  await node.pass(9900);
  assert.deepEqual(outcome, {});
  await node.pass(200);
  assert.equal(outcome.error, failure);
  assert.match(warnings.join(), /discard of "a" after a failed handoff is not confirmed/);
  track(node.client.close());
  await node.pass(20_200);
});

scripted('the end of its session leaves a detach whose ticket was returned', async node => {
  await node.respond((await detaching(node, await node.hold())).line);
  await node.send({ event: 'ended', error: 'it has expired' });
  await node.pass(200);
  assert.equal(node.connections, 1);
});

scripted('the abandon of a detach fits into a full window', async node => {
  const { line } = await detaching(node, await node.hold(), { timeout: 100 });
  for (let i = 0; i < LIMITS.window; i++) {
    track(node.client.lock('b').acquire());
  }
  await node.sent();
  await node.pass(200);
  const abandon = await node.next('abandon');
  assert.ok(abandon.mark <= line.id && abandon.id < abandon.mark + LIMITS.window);
});

// fault:javascript-detaching-grant-passes
scripted('a check fails during a detach, and passes after its refusal', async node => {
  const grant = await node.hold();
  const { outcome, line } = await detaching(node, grant);
  assert.throws(() => grant.check(), { name: 'NotHeldError' });
  await assert.rejects(grant.detach(LONG), { message: /being detached/ });
  await node.respond(line, { status: 'level', error: 'finalize the upgrade' });
  assert.equal(outcome.error.name, 'UnsupportedError');
  grant.check();
  assert.equal(grant.signal.aborted, false);
  assert.deepEqual(await node.sent(), []);
});

scripted('a detach that was never sent keeps the grant', async node => {
  const grant = await node.hold();
  const canceled = grant.detach({ ...LONG, signal: AbortSignal.abort() });
  await assert.rejects(canceled, { name: 'AbortError' });
  node.socket.emit('close');
  const outcome = track(grant.detach({ ...LONG, timeout: 100 }));
  await node.pass(200);
  assert.equal(outcome.error.name, 'UnavailableError');
  await node.accept();
  assert.deepEqual(await node.sent(), []);
  grant.check();
});

scripted("one node's rejection of a resent detach is no refusal", async node => {
  const grant = await node.hold();
  const { outcome, line } = await detaching(node, grant);
  await node.reconnect();
  await node.respond(await node.next('detach'), { status: 'forbidden', error: 'denied' });
  assert.equal(outcome.error.name, 'UnavailableError');
  await withdrawal(node, line);
  assert.throws(() => grant.check(), { name: 'LockLostError' });
});

scripted('a detach with an unknown status is withdrawn', async node => {
  const { line } = await detaching(node, await node.hold());
  await node.respond(line, { status: 'later' });
  await withdrawal(node, line);
});

scripted('a detach finds that its grant is lost', async node => {
  const grant = await node.hold();
  const { outcome, line } = await detaching(node, grant);
  await node.respond(line, { status: 'not_held' });
  assert.equal(outcome.error.name, 'LockLostError');
  assert.equal(grant.signal.reason.name, 'LockLostError');
});

scripted('a store that a detach has overtaken reports no loss', async node => {
  const work = await node.begin(FORMS.run);
  const { signal } = work.grant;
  const stored = track(work.grant.store('late'));
  const store = await node.next('store');
  const { line } = await detaching(node, work.grant);
  await node.respond(store, { status: 'not_held' });
  await node.respond(line);
  assert.equal(stored.error.name, 'NotHeldError');
  assert.equal(signal.aborted, false);
});

for (const [status, ops] of [
  ['ok', []],
  ['limit', ['release']],
]) {
  scripted(`a release waits for a detach whose status is ${status}`, async node => {
    const grant = await node.hold();
    const { line } = await detaching(node, grant);
    track(grant.release());
    assert.deepEqual(await node.sent(), []);
    await node.respond(line, { status });
    const sent = (await node.sent()).map(({ op }) => op);
    assert.deepEqual(sent, ops);
  });
}

scripted('a close first abandons an unfinished detach', async node => {
  const { outcome, line } = await detaching(node, await node.hold());
  track(node.client.close());
  const abandon = await node.next('abandon');
  assert.deepEqual([abandon.target, abandon.mark], [line.id, line.id]);
  assert.equal(outcome.error.name, 'ClosedError');
  await node.respond(abandon);
  await node.next('close');
});

scripted('a close still stops the work of a detached grant', async node => {
  const work = await node.begin(FORMS.run);
  const { signal } = work.grant;
  await node.respond((await detaching(node, work.grant)).line);
  track(node.client.close());
  assert.equal(signal.reason.name, 'ClosedError');
});

// fault:javascript-close-overtakes-freeing
scripted('a close does not overtake a release that frees', async node => {
  const released = track((await resumed(node)).release());
  const release = await node.next('release');
  const closed = track(node.client.close());
  assert.deepEqual(await node.sent(), []);
  await node.respond(release);
  await node.respond(await node.next('close'));
  assert.deepEqual([released, closed], [{ value: true }, { value: undefined }]);
});

// fault:javascript-success-ends-with-session
scripted('a release whose session has expired waits for its finish', async node => {
  const outcome = track((await resumed(node)).release());
  await node.next('release');
  node.time += 9500;
  await node.send(EXPIRED);
  const finish = await finishing(node);
  assert.deepEqual(outcome, {});
  await confirm(node, finish, { status: 'not_held' });
  assert.equal(outcome.value, true);
});

scripted(
  'a background release whose session ends is finished',
  async node => {
    const warnings = node.warnings();
    assert.equal(await (await resumed(node)).release(), true);
    await node.next('release');
    await node.send(EXPIRED);
    await confirm(node, await finishing(node));
    assert.deepEqual(warnings, []);
  },
  { backgroundRelease: true },
);

scripted('a refused finish fails its release, and warns', async node => {
  const warnings = node.warnings();
  const outcome = track((await resumed(node)).release());
  await node.next('release');
  node.time += 9500;
  await node.send(EXPIRED);
  await confirm(node, await finishing(node), { status: 'forbidden', error: 'denied' });
  assert.equal(outcome.error.name, 'ForbiddenError');
  assert.match(warnings.join(), /"a" might stay held for its ticket.*denied/);
});

// fault:javascript-detach-swallows-success
scripted('a success that a detach has kept from being sent is finished', async node => {
  const grant = await resumed(node);
  const { line } = await detaching(node, grant);
  track(grant.release());
  await node.respond(line, { status: 'not_held' });
  const finish = await finishing(node);
  assert.equal(finish.hold_key, TICKET.split('.')[2]);
  await confirm(node, finish);
});

scripted('stopped work that returns during a refused detach does not free the lock', async node => {
  const work = await node.begin(resume);
  const { line } = await detaching(node, work.grant);
  track(node.client.close());
  work.finish();
  await node.sent();
  await node.respond(line, { status: 'limit' });
  assert.equal((await node.next('release')).frees, undefined);
});

// fault:javascript-lost-worker-claims-success
scripted('the release of a resumed grant whose lease has run out rejects', async node => {
  const grant = await resumed(node);
  node.time += 9500;
  const outcome = track(grant.release());
  const release = await node.next('release');
  await node.respond(release);
  assert.deepEqual([release.frees, outcome.error?.name], [undefined, 'LockLostError']);
});

scripted('an old node gets a resume and a release, until the release succeeds', async node => {
  const outcome = track(node.client.discard(TICKET));
  await node.accept();
  for (const status of ['forbidden', 'ok']) {
    await node.respond(await node.next('finish'), { status: 'unsupported' });
    await node.grant(await node.next('acquire'));
    const release = await node.next('release');
    assert.deepEqual([release.frees, outcome], [true, {}]);
    await confirm(node, release, { status });
    if (status !== 'ok') {
      await node.pass(100);
      await node.accept();
    }
  }
  assert.deepEqual(outcome, { value: undefined });
});

scripted('a discard outlives its caller', async node => {
  const controller = new AbortController();
  const outcome = track(node.client.discard(TICKET, { signal: controller.signal }));
  await finishing(node);
  controller.abort();
  await node.pass(100);
  assert.equal(outcome.error, controller.signal.reason);
  await node.send(EXPIRED);
  await confirm(node, await finishing(node));
});

scripted('work that has outlived its lease does not free the lock', async node => {
  const work = await node.begin(resume);
  node.time += 9500;
  work.finish();
  const release = (await node.sent()).find(({ op }) => op === 'release');
  assert.equal(release.frees, undefined);
  assert.equal(work.outcome.error.name, 'LockLostError');
});

scripted('an undelivered grant does not free the lock', async node => {
  const controller = new AbortController();
  track(node.client.resume(TICKET).run(() => {}, { signal: controller.signal }));
  const line = await node.next('acquire');
  controller.abort();
  await node.grant(line);
  assert.equal((await node.next('release')).frees, undefined);
});
