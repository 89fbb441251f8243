import assert from 'node:assert/strict';
import { ClosedError, InvalidError, NotHeldError, UnavailableError } from '../src/index.mjs';
import { FakeCluster } from '../src/testing.mjs';
import { scripted, track } from './script.js';
import test from './timed.js';

/** Defines a test whose client has the option. It also gets the process's warnings. */
function background(name, run) {
  const runWithWarnings = node => {
    const warnings = [];
    node.replace(process, 'emitWarning', message => warnings.push(message));
    return run(node, warnings);
  };
  scripted(name, runWithWarnings, { backgroundRelease: true });
}

async function hold(node, lock) {
  const outcome = track(lock.acquire());
  await node.grant(await node.next('acquire'));
  return outcome.value;
}

/** Releases a grant, checks whether the caller waits, and resolves to the line. */
async function release(node, grant, { waits = false } = {}) {
  const outcome = track(grant.release());
  const line = await node.next('release');
  assert.deepEqual(outcome, waits ? {} : { value: true });
  assert.throws(() => grant.check(), NotHeldError);
  return line;
}

background('a release shares a frame with a plain acquire that follows', async node => {
  const lock = node.client.lock('a');
  track(lock.run(() => {}).then(() => node.client.rwlock('a').read.acquire()));
  const line = await node.next('acquire');
  node.socket.frames.length = 0;
  await node.grant(line);
  const ops = (await node.sent()).map(({ op }) => op);
  assert.deepEqual([ops, node.socket.frames.length], [['release', 'acquire'], 1]);
});

for (const [what, op, call] of [
  ['a try', 'acquire', (client, name) => client.lock(name).tryAcquire()],
  ['a read', 'inspect', (client, name) => client.lock(name).isLocked()],
  ['another kind of lock', 'acquire', (client, name) => client.semaphore(name, 2).acquire()],
  ['a campaign', 'acquire', (client, name) => client.election(name, 'me').acquire()],
  ['a job', 'acquire', (client, name) => client.job(name, {}, () => {})()],
]) {
  background(`${what} waits for a pending release of its name`, async (node, warnings) => {
    const line = await release(node, await node.hold());
    track(call(node.client, 'b'));
    await node.next(op);
    track(call(node.client, 'a'));
    assert.deepEqual(await node.sent(), []);
    await node.respond(line);
    await node.next(op);
    assert.deepEqual(warnings, []);
  });
}

background('every call waits for every pending release of its name', async node => {
  const [first, second] = [await node.hold(), await node.hold()];
  const lines = [await release(node, first), await release(node, second)];
  track(node.client.lock('a').tryAcquire());
  track(node.client.lock('a').isLocked());
  await node.respond(lines[0]);
  assert.deepEqual(await node.sent(), []);
  await node.respond(lines[1]);
  const ops = (await node.sent()).map(({ op }) => op);
  assert.deepEqual(ops, ['acquire', 'inspect']);
});

background('a later release does not prolong a wait', async node => {
  const [first, second] = [await node.hold(), await node.hold()];
  const line = await release(node, first);
  track(node.client.lock('a').isLocked());
  await release(node, second);
  await node.respond(line);
  await node.next('inspect');
});

background('a try that gives up is unavailable, and is never sent', async (node, warnings) => {
  const line = await release(node, await node.hold());
  const outcome = track(node.client.lock('a').tryAcquire());
  await node.pass(10_200);
  assert.ok(outcome.error instanceof UnavailableError);
  const late = track(node.client.lock('a').tryAcquire());
  await node.reconnect();
  assert.ok((await node.sent()).every(({ op }) => op !== 'acquire'));
  await node.respond(line);
  await node.next('acquire');
  assert.deepEqual([late, warnings], [{}, []]);
});

background('a resignation is confirmed', async node => {
  await release(node, await hold(node, node.client.election('a', 'me')), { waits: true });
});

background("a job's release is confirmed", async node => {
  const outcome = track(node.client.job('a', {}, () => 42)());
  await node.grant(await node.next('acquire'));
  await node.respond(await node.next('release'));
  assert.deepEqual([outcome, await node.sent()], [{ value: 42 }, []]);
});

background('a release around an unfinished acquire is confirmed', async node => {
  const [first, second] = [await node.hold(), await node.hold()];
  const [line] = await node.acquire({ within: [first, second] });
  await release(node, first, { waits: true });
  await node.grant(line);
  await release(node, second);
});

background('pending releases are bounded', async node => {
  for (let i = 0; i < 256; i++) {
    await release(node, await node.hold());
  }
  await release(node, await node.hold(), { waits: true });
});

background('close waits, and a failure is a warning', async (node, warnings) => {
  const line = await release(node, await node.hold());
  const attempt = track(node.client.lock('a').tryAcquire());
  const closing = track(node.client.close());
  assert.deepEqual([await node.sent(), warnings], [[], []]);
  assert.ok(attempt.error instanceof ClosedError);
  await node.respond(line, { status: 'not_held', error: 'gone' });
  await node.respond(await node.next('close'));
  assert.deepEqual(closing, { value: undefined });
  assert.deepEqual(warnings, ['the background release of "a" failed: gone']);
});

background("the session's end is a warning, and ends the wait", async (node, warnings) => {
  await release(node, await node.hold());
  track(node.client.lock('a').tryAcquire());
  await node.send({ event: 'ended', error: 'expired' });
  assert.deepEqual(warnings, ['the background release of "a" failed: the lock was lost: expired']);
  await node.accept();
  await node.next('acquire');
});

background('a release waits for its response once the lease has run out', async node => {
  const grant = await node.hold();
  node.time += 10_000;
  const released = track(grant.release());
  await node.respond(await node.next('release'), { status: 'not_held', error: 'no such grant' });
  assert.equal(released.error.code, 'lost');
});

test('the fake accepts backgroundRelease, which must be a boolean', async t => {
  const cluster = new FakeCluster();
  t.after(() => cluster.close());
  assert.throws(() => cluster.client({ backgroundRelease: 'false' }), InvalidError);
  const lock = cluster.client({ backgroundRelease: true }).lock('a');
  await lock.run(() => {});
  assert.equal(await lock.isLocked(), false);
});
