// Jobs during outages that are too long for real time.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { scripted, track } from './script.js';

const OPTIONS = { schedule: '0 3 * * *', tz: 'UTC', maxRun: 5000 };
const SKEWED = { status: 'bad_tick', error: 'clock skew', tick: { verdict: 'skewed' } };
const ENDED = { event: 'ended', error: 'expired' };

/** Resolves to a tick's line and its tracked outcome. */
async function tick(node, work = () => 'done') {
  const outcome = track(node.client.job('a', OPTIONS, work)());
  return [await node.next('acquire'), outcome];
}

function due(deadline) {
  return { tick: { verdict: 'due', slot_ms: 1, deadline_ms: deadline } };
}

scripted('a skewed tick is repeated only if it was delayed', async node => {
  const [first, outcome] = await tick(node);
  node.time += 180_000;
  await node.respond(first, SKEWED);
  const second = await node.next('acquire');
  assert.deepEqual([second.job.clock_ms, second.job.max_run_ms], [node.time, 5000]);
  await node.respond(second, SKEWED);
  assert.equal(outcome.error.code, 'bad_tick');
  assert.deepEqual(await node.sent(), []);
});

scripted('a late grant does not run, and is released', async node => {
  const [line, outcome] = await tick(node, assert.fail);
  await node.grant(line, due(2));
  const release = await node.next('release');
  await node.respond(release);
  assert.deepEqual([release.end.result, outcome.error.code], ['not_started', 'timeout']);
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
  track(node.client.job('a', OPTIONS, () => {}).force());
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
  const { id, end } = (await node.sent()).find(({ op }) => op === 'report');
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
  const first = node.socket;
  const closed = track(node.client.close());
  await node.accept();
  const report = await node.next('report');
  assert.deepEqual(
    first.lines.map(({ op }) => op),
    ['release'],
  );
  first.emit('data', `${JSON.stringify(ENDED)}\n`);
  await node.sent();
  assert.deepEqual(closed, {});
  await node.respond(report);
  await node.respond(await node.next('close'));
  assert.deepEqual(closed, { value: undefined });
});
