// Jobs, with a real cluster and with the fake. `lockd-jepsen --client` has the cases with faults.
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClosedError, InvalidError, LockLostError, NotAcquiredError } from '../src/index.mjs';
import { outputOf } from '../src/output.js';
import { FakeCluster } from '../src/testing.mjs';
import test from './timed.js';
import {
  clientFor,
  freeAddress,
  lockd,
  post,
  runProgram,
  show,
  startNodes,
  until,
} from './world.js';

const [{ address }] = await startNodes([freeAddress()]);

/** It was an hour ago, so its window is open at any time of day. */
const SLOT = new Date(Math.floor(Date.now() / 60_000 - 60) * 60_000);
const DAILY = { schedule: `${SLOT.getUTCMinutes()} ${SLOT.getUTCHours()} * * *`, tz: 'UTC' };

async function runsOf(name) {
  return JSON.parse(await lockd('jobs', name, '--json', '--endpoints', address)).runs.reverse();
}

/** Defines a test for each kind of cluster, and checks the results that its job has then. */
function both(name, results, run) {
  const check = async cluster => {
    await run(cluster, name);
    const runs = await cluster.runs(name);
    assert.deepEqual(
      runs.map(({ result }) => result),
      results,
    );
  };
  test(`fake: ${name}`, () => check(new FakeCluster()));
  test(`real: ${name}`, t =>
    check({
      client: () => clientFor(t, address),
      revoke: () => post(address, `locks/${encodeURIComponent(name)}/revoke`),
      waiters: async () => (await show(address, name)).waiters.length,
      runs: runsOf,
    }));
}

function untilAborted(signal) {
  return sleep(3_600_000, undefined, { signal });
}

both('a slot runs once, unless forced', ['ok', 'repeated'], async (cluster, name) => {
  const job = cluster.client().job(name, DAILY, (_grant, a, b) => a + b);
  assert.equal(await job(1, 2), 3);
  assert.equal(await job(1, 2), undefined);
  assert.equal(await job.force(3, 4), 7);
});

both('without a schedule, every call runs', ['ok', 'ok', 'ok'], async (cluster, name) => {
  const job = cluster.client().job(name, {}, grant => assert.equal(grant.slot, undefined));
  await Promise.all([job(), job(), job.force()]);
});

both('anything that is thrown is a failure', Array(3).fill('failed'), async (cluster, name) => {
  const job = cluster.client().job(name, DAILY, (_grant, thrown) => Promise.reject(thrown));
  for (const thrown of [undefined, Object.create(null), new Error('outer', { cause: 'inner' })]) {
    await assert.rejects(job(thrown), error => error === thrown);
  }
  const runs = await cluster.runs(name);
  assert.match(runs[2].output, /^Error: outer\n +at .*Caused by: inner$/s);
});

both('a generator is no success', ['failed'], async (cluster, name) => {
  const job = cluster.client().job(name, DAILY, function* () {});
  await assert.rejects(job(), InvalidError);
});

both('a run that releases its own grant is reported', ['ok'], async (cluster, name) => {
  await cluster.client().job(name, DAILY, grant => grant.release())();
});

both('a revocation interrupts a run', ['forced'], async (cluster, name) => {
  const job = cluster.client().job(name, DAILY, async grant => {
    await cluster.revoke(name);
    await untilAborted(grant.signal);
  });
  await assert.rejects(job(), LockLostError);
});

both('a late success ends the wait of its retry', ['ok'], async (cluster, name) => {
  const client = cluster.client();
  let blocker;
  let retry;
  const job = client.job(name, DAILY, async () => {
    await cluster.revoke(name);
    blocker = await client.lock(name).acquire();
    retry = client.job(name, DAILY, assert.fail)();
    await until(() => cluster.waiters(name));
  });
  await assert.rejects(job(), LockLostError);
  await blocker.release();
  assert.equal(await retry, undefined);
});

both('a signal stops a run and later ticks', ['stopped'], async (cluster, name) => {
  const stop = new AbortController();
  const job = cluster.client().job(name, { ...DAILY, signal: stop.signal }, () => {
    stop.abort();
    return untilAborted(stop.signal);
  });
  await assert.rejects(job(), { name: 'AbortError' });
  await assert.rejects(job(), error => error === stop.signal.reason);
});

both('a run outlives its client', ['stopped', 'failed', 'ok'], async (cluster, name) => {
  for (const rest of [untilAborted, () => assert.fail(), () => {}]) {
    const client = cluster.client();
    const job = client.job(name, DAILY, async grant => {
      await client.close();
      await rest(grant.signal);
    });
    await assert.rejects(job(), ClosedError);
  }
});

both('a grant that was not delivered is no run', ['ok'], async (cluster, name) => {
  const client = cluster.client();
  await client.lock(name).isLocked();
  const ticking = assert.rejects(client.job(name, DAILY, assert.fail)(), ClosedError);
  await client.close();
  await ticking;
  await cluster.client().job(name, DAILY, () => {})();
});

both('neither is one whose signal aborted on its way', ['ok'], async (cluster, name) => {
  const client = cluster.client();
  const stop = new AbortController();
  const ticking = client.job(name, { ...DAILY, signal: stop.signal }, assert.fail)();
  stop.abort();
  await assert.rejects(ticking, { name: 'AbortError' });
  await client.close();
  await cluster.client().job(name, DAILY, () => {})();
});

test('a run has its slot and its host', async t => {
  const job = clientFor(t, address).job('terms', { ...DAILY, maxRun: 5000 }, grant => grant.slot);
  assert.deepEqual(await job(), SLOT);
  const [run] = await runsOf('terms');
  assert.deepEqual([new Date(run.slot), run.host], [SLOT, hostname()]);
});

test("the fake's next slot ends a wait, and makes the job due", async () => {
  const cluster = new FakeCluster();
  const job = cluster.client().job('a', DAILY, grant => grant.slot);
  const first = await job();
  cluster.nextSlot('a');
  const blocker = await cluster.client().lock('a').acquire();
  const waiting = job();
  cluster.nextSlot('a');
  await assert.rejects(waiting, NotAcquiredError);
  await blocker.release();
  assert.ok((await job()) > first);
});

test('wrong arguments throw when the job is defined', () => {
  const client = new FakeCluster().client();
  for (const options of [
    { every: 5 },
    { tz: 'UTC' },
    { ...DAILY, within: 0 },
    { schedule: '' },
    { lock: 5 },
    { signal: {} },
  ]) {
    assert.throws(() => client.job('a', options, () => {}), InvalidError);
  }
  assert.throws(() => client.job('a', DAILY), InvalidError);
});

test('only an ignored rejection and a closed window are warnings, and neither is fatal', async () => {
  const program = `
    import { Client } from 'lockd';
    const client = new Client(undefined, { timeout: 120_000 });
    const job = client.job('warns', {}, (_grant, text) => Promise.reject(text));
    job('ignored');
    job('handled').catch(() => {});
    try {
      await job('handled');
    } catch {}
    await client.job('closed', ${JSON.stringify({ ...DAILY, within: 1 })}, process.abort)();`;
  const { stderr } = await runProgram(program, address);
  assert.match(stderr, /LockdWarning: job "warns": ignored/);
  assert.match(stderr, /LockdWarning: job "closed": .*force/);
  assert.doesNotMatch(stderr, /handled/);
});

test('the output fits, and leaves out properties', () => {
  assert.equal(outputOf(`a${'🔒'.repeat(2000)}`), `a${'🔒'.repeat(1023)}`);
  assert.equal(outputOf('\ud800'), '\ufffd');
  const error = Object.assign(new Error('denied'), { token: 'hunter2' });
  error.cause = error;
  assert.doesNotMatch(outputOf(error), /hunter2/);
});

test('a second schedule must replace the first', async t => {
  const client = clientFor(t, address);
  const tick = options => client.job('replaced', { ...DAILY, ...options }, () => {})();
  await tick();
  await assert.rejects(tick({ schedule: '@every 1h' }), { code: 'bad_tick', message: /@every 1h/ });
  await assert.rejects(tick({ tz: 'Asia/Tokyo' }), { code: 'bad_tick' });
  await tick({ schedule: '@every 1h', replaces: DAILY.schedule });
  await assert.rejects(tick(), { code: 'bad_tick' });
});

test('the cluster rejects a bad schedule', async t => {
  const job = clientFor(t, address).job('bad', { schedule: 'at three', tz: 'UTC' }, assert.fail);
  await assert.rejects(job(), { code: 'bad_tick' });
});
