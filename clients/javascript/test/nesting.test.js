// What the contract table cannot show about nested locks: races, and the lines that are sent.
import assert from 'node:assert/strict';
import { Grant } from '../src/grant.js';
import { LockLostError } from '../src/index.mjs';
import { Script, scripted, track } from './script.js';
import test from './timed.js';
import { fakeFor } from './world.js';

/** Resolves to a grant with the given ID. */
async function holdWithin(node, within, grant) {
  const [line, outcome] = await node.acquire({ within });
  await node.grant(line, { grant });
  return outcome.value;
}

function revoke(node, grant) {
  return node.send({ event: 'lost', seen: 1, grant, status: 'forced' });
}

// fault:javascript-within-not-inherited
scripted('an acquire declares the innermost 64 grants, but fails with any', async node => {
  const ids = Array.from({ length: 70 }, (_, i) => `g${i}`);
  const grants = [];
  for (const id of ids) {
    grants.push(await holdWithin(node, grants.at(-1), id));
  }
  const [line, outcome] = await node.acquire({ within: grants.slice(-2) });
  assert.deepEqual(line.within, ids.slice(-64));
  await revoke(node, 'g0');
  await node.pass(100);
  assert.ok(outcome.error instanceof LockLostError);
  assert.equal((await node.next('abandon')).target, line.id);
});

// fault:javascript-starts-inside-lost-lock
scripted('a grant is void if its outer one expires just before the delivery', async node => {
  const outer = await node.hold({ until_ms: node.time + 1000 });
  const [line, outcome] = await node.acquire({ within: outer }, { minHold: 60_000 });
  const granted = node.grant(line);
  node.time += 900; // no timer runs
  await granted;
  assert.match(String(outcome.error), /^LockLostError: the enclosing lock "a": .*max hold/);
  assert.equal((await node.next('release')).void, true);
});

scripted('releasing a lost grant hides the loss only from later acquires', async node => {
  const outer = await node.hold({ grant: 'outer' });
  outer.signal.onabort = () => track(outer.release());
  const work = await holdWithin(node, outer, 'work');
  assert.ok(work[Symbol.asyncDispose]);
  const { signal } = work;
  const [, waiting] = await node.acquire({ within: outer });
  await revoke(node, 'outer');
  assert.ok(signal.reason instanceof LockLostError);
  const insideWork = track(node.client.lock('b').acquire({ within: work }));
  await node.pass(100);
  assert.deepEqual([waiting.error?.code, insideWork.error?.code], ['lost', 'lost']);
  assert.throws(() => work.check(), LockLostError);
  await node.next('abandon');
  assert.ok(await holdWithin(node, outer, 'later'));
});

// fault:javascript-inner-work-not-told
scripted('inner work reads the clock for its outer grant, and keeps its own', async node => {
  const outer = await node.hold({ until_ms: node.time + 1000 });
  const inner = await holdWithin(node, outer, 'inner');
  assert.ok(inner[Symbol.asyncDispose]);
  node.time += 900;
  assert.ok(inner.signal.aborted);
  assert.throws(() => inner.check(), LockLostError);
  assert.deepEqual(await node.sent(), []);
});

test("another client's grant encloses too", async t => {
  const cluster = fakeFor(t);
  const within = await cluster.client().lock('a').acquire();
  cluster.revoke('a');
  await assert.rejects(cluster.client().lock('b').tryAcquire({ within }), LockLostError);
});

test('finished work and released grants do not accumulate', async t => {
  const client = fakeFor(t).client();
  const root = await client.lock('root').acquire();
  let last = await client.lock('first').acquire({ within: root });
  for (let i = 0; i < 10; i++) {
    const next = await client.lock(`n${i}`).acquire({ within: last });
    await last.release();
    await client.lock('work').run(() => {}, { within: next });
    last = next;
  }
  const reachable = new Set([Grant.stateOf(last).hold]);
  reachable.forEach(hold => hold.within.forEach(outer => reachable.add(outer)));
  assert.deepEqual([reachable.size, Grant.stateOf(root).hold.nested.size], [3, 0]);
});

test('LOCKD_WITHIN is read once, and precedes the grants', async t => {
  process.env.LOCKD_WITHIN = ` 31:12:9f 12 1:2:xyz ${2n ** 64n}:1:a\n32:14:A0`;
  const node = await Script.start(t);
  delete process.env.LOCKD_WITHIN;
  const [line, outcome] = await node.acquire({ within: await node.hold({ grant: '5' }) });
  assert.deepEqual(line.within, ['31:12:9f', '32:14:A0', '5']);
  await node.respond(line, { status: 'deadlock', error: 'deadlock' });
  assert.match(outcome.error.message, /LOCKD_WITHIN/);
});

test('the fake ignores LOCKD_WITHIN', async t => {
  process.env.LOCKD_WITHIN = '31:12:9f';
  const lock = fakeFor(t).client().lock('a');
  delete process.env.LOCKD_WITHIN;
  await assert.rejects(lock.acquire({ within: await lock.acquire() }), /start over$/);
});
