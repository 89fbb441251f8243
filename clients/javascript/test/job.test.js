// Jobs, with a real cluster and with the fake. `lockd-jepsen client` has the cases with faults.
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client, ClosedError, InvalidError, LockLostError, NotRunError } from '../src/index.mjs';
import { outputOf } from '../src/output.js';
import { workOf } from '../src/fingerprint.js';
import test from './timed.js';
import {
  clientFor,
  fakeFor,
  freeAddress,
  get,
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

async function jobOf(name) {
  const { jobs } = await get(address, 'jobs?limit=1000');
  return jobs.find(job => job.name === name);
}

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
  test(`fake: ${name}`, t => check(fakeFor(t)));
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

both('other arguments are never skipped in silence', ['ok'], async (cluster, name) => {
  const job = cluster.client().job(name, DAILY, () => {});
  await job({ tenant: 'a' });
  assert.equal(await job({ tenant: 'a' }), undefined);
  const elsewhere = cluster.client().job(name, DAILY, assert.fail);
  await assert.rejects(elsewhere({ tenant: 'b' }), {
    code: 'bad_tick',
    message: /from its arguments/,
  });
});

both('neither are they after a failure', ['failed', 'ok'], async (cluster, name) => {
  let isBroken = true;
  const job = cluster.client().job(name, DAILY, () => assert.ok(!isBroken));
  await assert.rejects(job('a'), assert.AssertionError);
  isBroken = false;
  await assert.rejects(job('b'), { code: 'bad_tick' });
  await job('a');
});

both('neither is another function', ['ok'], async (cluster, name) => {
  const client = cluster.client();
  const [first, second] = ['a', 'b'].map(tenant => client.job(name, DAILY, () => tenant));
  const rejection = { code: 'bad_tick', message: /define each job once/ };
  await Promise.all([first(), assert.rejects(second(), rejection)]);
  await assert.rejects(second(), rejection);
  assert.equal(await first(), undefined);
  assert.equal(await cluster.client().job(name, DAILY, assert.fail)(), undefined);
});

test("replicas can define a job again for each of the fake's slots", async t => {
  const cluster = fakeFor(t);
  const clients = [cluster.client(), cluster.client()];
  for (const slot of [1, 2]) {
    const ticks = clients.map(client => client.job('a', DAILY, () => slot)());
    assert.deepEqual((await Promise.all(ticks)).sort(), [slot, undefined]);
    cluster.nextSlot('a');
  }
});

both('a built name alone says what the work is', ['ok'], async (cluster, name) => {
  const job = cluster.client().job(
    ({ id }) => id,
    DAILY,
    () => 'ran',
  );
  const tenant = () => Object.assign(new (class {})(), { id: name });
  assert.deepEqual([await job(tenant()), await job(tenant())], ['ran', undefined]);
});

both('a built name does not hide plain arguments', ['ok'], async (cluster, name) => {
  const job = cluster.client().job(
    () => name,
    DAILY,
    () => 'ran',
  );
  assert.equal(await job({ kind: 'invoices', db: new Map() }), 'ran');
  assert.equal(await job({ kind: 'invoices', db: new Map() }), undefined);
  await assert.rejects(job({ kind: 'reminders', db: new Map() }), InvalidError);
});

test('a run that outlasts close keeps its lock, so its slot succeeds once', async t => {
  const [old, successor] = [1, 2].map(() => clientFor(t, address));
  let finish;
  const running = old.job('deaf', DAILY, () => new Promise(resolve => (finish = resolve)))();
  await until(() => finish);
  const standby = successor.job('deaf', DAILY, () => 'ran again').catchUp();
  await until(async () => (await show(address, 'deaf')).waiters.length === 1);
  // close() would wait for the client's whole timeout, and a short one fails on a busy host.
  await Client.coreOf(old).close(1);
  finish();
  await running;
  assert.equal(await standby, undefined);
  assert.deepEqual(
    (await runsOf('deaf')).map(run => run.result),
    ['ok'],
  );
});

test('a catch-up runs no slot from before its job, and needs a schedule', async t => {
  const client = clientFor(t, address);
  const warnings = t.mock.method(process, 'emitWarning', () => {});
  assert.equal(await client.job('first', DAILY, assert.fail).catchUp(), undefined);
  assert.ok(warnings.mock.calls.some(call => /skips a slot/.test(String(call.arguments[0]))));
  await assert.rejects(client.job('first', {}, assert.fail).catchUp(), /needs a schedule/);
});

test('a catch-up waits behind a run until its client closes, or takes over', async t => {
  const [old, leaving, successor] = [1, 2, 3].map(() => clientFor(t, address));
  const waiters = count =>
    until(async () => (await show(address, 'surge')).waiters.length === count);
  const running = old.job('surge', DAILY, grant => untilAborted(grant.signal))();
  const stopped = assert.rejects(running, { name: 'AbortError' });
  await until(async () => (await show(address, 'surge')).holders.length);
  const standby = leaving.job('surge', DAILY, assert.fail).catchUp();
  await waiters(1);
  await leaving.close();
  assert.equal(await standby, undefined);
  await waiters(0);
  const takeover = successor.job('surge', DAILY, grant => grant.slot).catchUp();
  await waiters(1);
  await old.close();
  await stopped;
  assert.deepEqual(await takeover, SLOT);
});

both('a name can be built from the arguments', ['ok'], async (cluster, name) => {
  const job = cluster.client().job(
    suffix => name + suffix,
    DAILY,
    (_grant, suffix) => suffix,
  );
  assert.deepEqual([await job(''), await job('/b'), await job('/b')], ['', '/b', undefined]);
  await assert.rejects(job('\0'), InvalidError);
});

both('attempts limit the retries', ['failed', 'failed'], async (cluster, name) => {
  const job = cluster.client().job(name, { ...DAILY, attempts: 2 }, () => assert.fail('no disk'));
  await assert.rejects(job(), /no disk/);
  await assert.rejects(job(), /no disk/);
  await assert.rejects(job(), NotRunError);
});

both('without a schedule, every call runs', ['ok', 'ok', 'ok'], async (cluster, name) => {
  const job = cluster.client().job(name, {}, grant => assert.equal(grant.slot, undefined));
  await Promise.all([job(), job(), job.force()]);
});

both('anything that is thrown is a failure', Array(3).fill('failed'), async (cluster, name) => {
  for (const thrown of [undefined, Object.create(null), new Error('outer', { cause: 'inner' })]) {
    const job = cluster.client().job(name, DAILY, () => Promise.reject(thrown));
    await assert.rejects(job(), error => error === thrown);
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
    retry = cluster.client().job(name, DAILY, assert.fail)();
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
  for (const [rest, want] of [
    [untilAborted, 'AbortError'],
    [() => assert.fail(), 'AssertionError'],
    [() => {}, undefined],
  ]) {
    const client = cluster.client();
    const job = client.job(name, DAILY, async grant => {
      await client.close();
      grant.check();
      await rest(grant.signal);
    });
    assert.equal(await job().catch(error => error.name), want);
  }
});

both('after close, only acquires within a run continue', ['ok'], async (cluster, name) => {
  const client = cluster.client();
  const [busy, free] = ['busy', 'free'].map(suffix => client.lock(name + suffix));
  const blocker = await cluster.client().lock(`${name}busy`).acquire();
  let closing;
  await client.job(name, DAILY, async grant => {
    const waiting = busy.acquire({ within: grant });
    const outside = assert.rejects(busy.acquire(), ClosedError);
    closing = client.close();
    await Promise.all([waiting, outside, blocker.release()]);
    await assert.rejects(free.acquire(), ClosedError);
    await free.acquire({ within: await waiting });
  })();
  await closing;
});

test('close waits for the result of a run that it stops', async t => {
  const cluster = fakeFor(t);
  const client = cluster.client();
  const job = client.job('a', DAILY, grant => untilAborted(grant.signal).finally(() => sleep(10)));
  const ticking = assert.rejects(job(), { name: 'AbortError' });
  await until(() => cluster.holders('a'));
  await sleep(0);
  await client.close();
  assert.equal(cluster.runs('a')[0].result, 'stopped');
  await ticking;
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

test("the fake's next slot ends a wait, and makes the job due", async t => {
  const cluster = fakeFor(t);
  const job = cluster.client().job('a', DAILY, grant => grant.slot);
  const first = await job();
  cluster.nextSlot('a');
  const blocker = await cluster.client().lock('a').acquire();
  const waiting = job();
  cluster.nextSlot('a');
  await assert.rejects(waiting, NotRunError);
  await blocker.release();
  assert.ok((await job()) > first);
});

test('wrong arguments throw when the job is defined', t => {
  const client = fakeFor(t).client();
  for (const options of [
    { every: 5 },
    { tz: 'UTC' },
    { ...DAILY, window: 0 },
    { schedule: '' },
    { attempts: 1 },
    { ...DAILY, attempts: 0 },
    { ...DAILY, attempts: 256 },
    { ...DAILY, days: 'any' },
    { lock: 5 },
    { signal: {} },
  ]) {
    assert.throws(() => client.job('a', options, () => {}), InvalidError);
  }
  assert.throws(() => client.job('a', DAILY), InvalidError);
});

test('only an ignored rejection is a warning, and it is not fatal', async () => {
  const program = `
    import { Client } from 'lockd';
    const client = new Client(undefined, { timeout: 120_000 });
    const job = client.job('warns', {}, (_grant, text) => Promise.reject(text));
    job('ignored');
    job('handled').catch(() => {});
    try {
      await job('handled');
    } catch {}`;
  const { stderr } = await runProgram(program, address);
  assert.match(stderr, /LockdWarning: job "warns": ignored/);
  assert.doesNotMatch(stderr, /handled/);
});

test('the output fits, and leaves out properties', () => {
  assert.equal(outputOf(`a${'🔒'.repeat(2000)}`), `a${'🔒'.repeat(1023)}`);
  assert.equal(outputOf('\ud800'), '\ufffd');
  const error = Object.assign(new Error('denied'), { token: 'hunter2' });
  error.cause = error;
  assert.doesNotMatch(outputOf(error), /hunter2/);
});

test('a tick after the window rejects, unless the slot is older than the job', async t => {
  const client = clientFor(t, address);
  assert.equal(await client.job('new', { ...DAILY, window: 1 }, assert.fail)(), undefined);
  await assert.rejects(client.job('closed', DAILY, () => assert.fail('no disk'))(), /no disk/);
  const late = client.job('closed', { ...DAILY, window: 1 }, assert.fail);
  await assert.rejects(late(), { name: 'NotRunError', message: /force\(\)/ });
});

test('a schedule changes with a deployment, and changes back', async t => {
  for (const schedule of ['0 3 * * *', '0 4 * * *', '0 3 * * *']) {
    clientFor(t, address).job('deployed', { schedule, tz: 'utc' }, assert.fail);
    await until(async () => (await jobOf('deployed'))?.schedule === schedule);
  }
});

test('a schedule that restricts both day fields needs days', async t => {
  const client = clientFor(t, address);
  const [minute, hour] = DAILY.schedule.split(' ');
  const schedule = `${minute} ${hour} ${SLOT.getUTCDate()} * ${(SLOT.getUTCDay() + 1) % 7}`;
  const tick = days => client.job(`days/${days}`, { ...DAILY, schedule, days }, () => 'ran')();
  await assert.rejects(tick(undefined), { code: 'bad_tick' });
  assert.deepEqual([await tick('either'), await tick('both')], ['ran', undefined]);
});

test('a rejected schedule warns and leaves a trace before its first tick', async t => {
  const client = clientFor(t, address);
  const warnings = [];
  process.on('warning', ({ message }) => warnings.push(message));
  for (const [name, wrong] of Object.entries({
    expression: { schedule: 'at three' },
    zone: { tz: 'Mars/Base' },
  })) {
    const job = client.job(name, { ...DAILY, ...wrong }, assert.fail);
    await until(() => warnings.some(text => text.startsWith(`job "${name}" was rejected`)));
    // The node can reuse its list of jobs, but reads a single one afresh.
    assert.equal((await get(address, `jobs/${name}`)).state, 'misconfigured');
    await assert.rejects(job(), { code: 'bad_tick' });
  }
});

test('a declaration neither delays the exit nor warns if the node never responds', async () => {
  const program = `
    import { once } from 'node:events';
    import net from 'node:net';
    import { Client } from 'lockd';
    const server = net.createServer(socket => socket.unref());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    new Client('127.0.0.1:' + server.address().port).job('a', { schedule: '@daily' }, () => {});
    await once(server, 'connection');
    server.unref();
    console.log(process.getActiveResourcesInfo().includes('Timeout'));
    console.log(process.listenerCount('beforeExit'));`;
  assert.deepEqual({ ...(await runProgram(program)) }, { stdout: 'false\n0\n', stderr: '' });
});

test('plain arguments are compared by content, and other objects by identity', () => {
  const cycle = { a: 1 };
  cycle.self = cycle;
  const [first, second] = [new Map(), new Map()];
  const samples = () => [
    [],
    [undefined],
    [1],
    ['1'],
    [1n],
    [[1], 2],
    [[1, 2]],
    [new Date(1)],
    [new Date(2)],
    [cycle],
    [{ first }],
    [{ first: second }],
  ];
  const works = () => samples().map(args => workOf(args).work);
  assert.deepEqual(works(), works());
  assert.equal(new Set(works()).size, samples().length);
  assert.deepEqual(workOf([{ a: 1, b: 2 }]), workOf([{ b: 2, a: 1 }]));
  assert.equal(workOf([cycle]).caller, workOf([]).caller);
  assert.notEqual(workOf([first]).caller, workOf([]).caller);
});
