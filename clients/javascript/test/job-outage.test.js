// Jobs during outages that are too long for real time.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Client } from '../src/index.mjs';
import { scripted, track } from './script.js';

const OPTIONS = { schedule: '0 3 * * *', tz: 'UTC', maxRun: 5000 };
const ENDED = { event: 'ended', error: 'expired' };

/** A job with a built name is not declared, which would take a second connection. */
const NAME = () => 'a';

/** Resolves to a tick's line and its tracked outcome. */
async function tick(node, work = () => 'done') {
  const outcome = track(node.client.job(NAME, OPTIONS, work)());
  return [await node.next('acquire'), outcome];
}

function due(deadline) {
  return { tick: { verdict: 'due', slot_ms: 1, deadline_ms: deadline } };
}

for (const verdict of ['skewed', 'future']) {
  scripted(`a tick that is ${verdict} is repeated only if it was delayed`, async node => {
    const rejection = { status: 'bad_tick', error: 'wrong clock', tick: { verdict } };
    const [first, outcome] = await tick(node);
    node.time += 180_000;
    await node.respond(first, rejection);
    const second = await node.next('acquire');
    assert.deepEqual([second.job.clock_ms, second.job.max_run_ms], [node.time, 5000]);
    await node.respond(second, rejection);
    assert.equal(outcome.error.code, 'bad_tick');
    assert.deepEqual(await node.sent(), []);
  });
}

scripted('a grant just after the window does not run, and is released', async node => {
  const [line, outcome] = await tick(node, assert.fail);
  await node.grant(line, due(node.time - 1));
  const release = await node.next('release');
  await node.respond(release);
  assert.deepEqual([release.end.result, outcome.error.code], ['not_started', 'not_run']);
});

scripted('a tick that ends in a later slot warns', async node => {
  const [line] = await tick(node);
  const warned = once(process, 'warning');
  node.time += 60_000;
  await node.respond(line, { status: 'not_due', tick: { verdict: 'done', slot_ms: node.time } });
  assert.match((await warned)[0].message, /until a later slot/);
});

scripted('a job can be defined again for each slot, even if its timer is early', async node => {
  const works = [];
  const next = node.time + 60_000;
  const done = { status: 'not_due', tick: { verdict: 'done', slot_ms: node.time, next_ms: next } };
  for (const early of [60_000, 2001, 2000]) {
    node.time = next - early;
    const [line] = await tick(node, () => {});
    await node.respond(line, done);
    works.push(line.job.work);
  }
  assert.notEqual(works[1], works[0]);
  assert.equal(works[2], works[0]);
});

scripted("a window can end during another job's function", async node => {
  const [first] = await tick(node, () => (node.time += 1000));
  const [second] = await tick(node, assert.fail);
  const terms = due(node.time + 500);
  await Promise.all([node.grant(first, terms), node.grant(second, terms)]);
  const releases = await node.sent();
  const results = Object.fromEntries(releases.map(({ grant, end }) => [grant, end.result]));
  await Promise.all(releases.map(release => node.respond(release)));
  assert.deepEqual(results, { [first.id]: 'ok', [second.id]: 'not_started' });
});

scripted('a tick has the offset of its own time', async node => {
  track(node.client.job(NAME, { ...OPTIONS, tz: 'america/st_johns' }, assert.fail)());
  const { job } = await node.next('acquire');
  assert.deepEqual([job.tz, job.offset_s], ['America/St_Johns', -12_600]);
});

scripted('a declaration is sent once, and quietly retried with the current time', async node => {
  const warnings = [];
  process.on('warning', warning => warnings.push(warning.message));
  const closed = node.client.close();
  await node.respond(await node.next('close'));
  await closed;
  const client = new Client('192.0.2.1:1');
  client.job('a', OPTIONS, assert.fail);
  client.job('a', OPTIONS, assert.fail);
  client.job('unscheduled', {}, assert.fail);
  await node.pass(70_200);
  await node.accept();
  const declaration = await node.next('declare');
  assert.equal(declaration.job.name, 'a');
  assert.ok(node.time - declaration.job.clock_ms < 1000);
  await node.respond(declaration);
  await node.respond(await node.next('close'));
  const { connections } = node;
  await node.pass(70_000);
  assert.deepEqual([node.connections, warnings], [connections, []]);
});

scripted('a report follows a failed release', async node => {
  const [line] = await tick(node);
  await node.grant(line, due(node.time));
  await node.respond(await node.next('release'), { status: 'not_held', error: 'gone' });
  const report = await node.next('report');
  await node.respond(report);
  assert.deepEqual([report.token, report.end.result], ['5', 'ok']);
});

scripted('a forced tick has no deadline', async node => {
  track(node.client.job(NAME, OPTIONS, () => {}).force());
  await node.grant(await node.next('acquire'), due(2));
  const release = await node.next('release');
  await node.respond(release);
  assert.equal(release.end.result, 'ok');
});

scripted('a run that throws after its lease has expired was interrupted', async node => {
  const [line] = await tick(node, grant => {
    node.time += 10_000;
    grant.check();
  });
  await node.grant(line, due(node.time));
  const { id, end } = (await node.sent()).find(({ op }) => op === 'release');
  await node.respond({ id });
  assert.deepEqual([end.result, end.took_ms], ['interrupted', 10_000]);
});

scripted('a success is reported after a partition that its caller did not wait for', async node => {
  const [line, outcome] = await tick(node);
  await node.grant(line, due(node.time));
  const warned = once(process, 'warning');
  await node.pass(21_000);
  assert.equal(outcome.value, 'done');
  assert.match((await warned)[0].message, /might run again/);
  await node.reconnect();
  await node.send(ENDED);
  await node.accept();
  const { id, secret, token, end } = await node.next('report');
  await node.respond({ id });
  await node.respond(await node.next('close'));
  assert.deepEqual([secret, token, end.result], [node.hello.secret, '5', 'ok']);
});

scripted('close does not overtake a result', async node => {
  const [line] = await tick(node);
  await node.grant(line, due(node.time));
  await node.next('release');
  const closed = track(node.client.close());
  assert.deepEqual(await node.sent(), []);
  await node.send(ENDED);
  await node.accept();
  const report = await node.next('report');
  assert.deepEqual(closed, {});
  await node.respond(report);
  await node.respond(await node.next('close'));
  assert.deepEqual(closed, { value: undefined });
});

scripted('close waits for the results of all runs', async node => {
  const releases = [];
  for (let i = 0; i < 2; i++) {
    const [line] = await tick(node);
    await node.grant(line, due(node.time));
    releases.push(await node.next('release'));
  }
  const closed = track(node.client.close());
  await node.respond(releases[0]);
  assert.deepEqual([closed, await node.sent()], [{}, []]);
  await node.respond(releases[1]);
  await node.respond(await node.next('close'));
  assert.deepEqual(closed, { value: undefined });
});

for (const [how, close] of [
  ['close', node => node.client.close()],
  ['the exit', async () => process.listeners('beforeExit').at(-1)()],
]) {
  scripted(`${how} releases a run with its result, and only then ends the session`, async node => {
    let signal;
    let finish;
    const [line] = await tick(node, grant => {
      signal = grant.signal;
      return new Promise(resolve => (finish = resolve));
    });
    await node.grant(line, due(node.time));
    const closed = track(close(node));
    await node.pass(1500);
    assert.deepEqual([signal.aborted, await node.sent()], [true, []]);
    finish();
    const release = await node.next('release');
    assert.equal(release.end.result, 'ok');
    await node.respond(release);
    await node.respond(await node.next('close'));
    assert.deepEqual([closed, node.connections], [{ value: undefined }, 1]);
  });
}

scripted(
  'a run that outlasts close is renewed, and reported even if its session ends',
  async node => {
    let finish;
    const [line] = await tick(node, () => new Promise(resolve => (finish = resolve)));
    await node.grant(line, due(node.time));
    const closed = track(node.client.close());
    for (let round = 0; round < 5; round++) {
      await node.pass(3300);
      await node.respond(await node.next('renew'));
    }
    assert.deepEqual(closed, { value: undefined });
    await node.send(ENDED);
    finish();
    await node.accept();
    const report = await node.next('report');
    await node.respond(report);
    await node.respond(await node.next('close'));
    assert.equal(report.end.result, 'ok');
  },
);

scripted('close during a run withdraws the waiters, and keeps the other locks', async node => {
  let finish;
  const other = await node.hold();
  const [line] = await tick(node, () => new Promise(resolve => (finish = resolve)));
  await node.grant(line, due(node.time));
  const [waiter, waiting] = await node.acquire();
  await node.respond(waiter, { status: 'queued' });
  track(node.client.close());
  const abandon = await node.next('abandon');
  assert.deepEqual([abandon.target, waiting.error.code], [waiter.id, 'closed']);
  await node.respond(abandon);
  await node.pass(2500);
  assert.equal(other.signal.aborted, false);
  finish();
  await node.respond(await node.next('release'));
  await node.respond(await node.next('close'));
  assert.equal(other.signal.reason.code, 'closed');
});

scripted('a job can await the close of its own client', async node => {
  const [line] = await tick(node, () => node.client.close());
  await node.grant(line, due(node.time));
  await node.pass(0);
  const release = await node.next('release');
  assert.equal(release.end.result, 'ok');
  await node.respond(release);
  await node.respond(await node.next('close'));
});

scripted('a catch-up outlasts an outage at startup, unless it is stopped', async node => {
  track(node.client.close());
  await node.respond(await node.next('close'));
  const [closing, patient] = [1, 2].map(() => new Client('192.0.2.1:1', { timeout: 1000 }));
  const stop = new AbortController();
  const closed = track(closing.job(NAME, OPTIONS, assert.fail).catchUp());
  const aborted = track(
    closing.job(() => 'b', { ...OPTIONS, signal: stop.signal }, assert.fail).catchUp(),
  );
  const warned = once(process, 'warning');
  await node.pass(3000);
  assert.deepEqual([closed, aborted], [{}, {}]);
  assert.match((await warned)[0].message, /catchUp keeps trying/);
  stop.abort();
  await node.pass(100);
  await closing.close();
  await node.sent();
  assert.deepEqual([closed, aborted], [{ value: undefined }, { error: stop.signal.reason }]);

  const outcome = track(patient.job(NAME, OPTIONS, () => 'done').catchUp());
  await node.pass(3000);
  await node.accept();
  await node.grant(await node.next('acquire'), due(node.time));
  await node.respond(await node.next('release'));
  assert.deepEqual(outcome, { value: 'done' });
  track(patient.close());
  await node.respond(await node.next('close'));
});
