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
    // The first of the new sessions ends too, before its release has a response.
    let release;
    for (let i = 0; i < 2; i++) {
      await node.send({ event: 'ended', error: 'it has expired' });
      assert.equal((await node.accept()).session, undefined);
      const acquire = await node.next('acquire');
      assert.deepEqual([acquire.resume, acquire.hold_key], [true, line.hold_key]);
      await node.grant(acquire);
      release = await node.next('release');
      assert.deepEqual([release.grant, release.frees], [String(acquire.id), true]);
    }
    await node.respond(release);
    await node.next('close');
    assert.match(outcome.error.message, /outcome is unknown/);
  });
}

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
  const outcome = track(node.client.resume(TICKET).acquire());
  await node.grant(await node.next('acquire'));
  track(outcome.value.release());
  await node.next('release');
  track(node.client.close());
  const release = await node.next('release');
  assert.equal(release.frees, true);
  await node.respond(release);
  await node.next('close');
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
