// What a program learns of work that has ended, of a leader that has stopped, and of a refusal.
import assert from 'node:assert/strict';
import { LockLostError, UnavailableError } from '../src/index.mjs';
import { Retention } from '../src/retention.js';
import { FORMS, scripted, track } from './script.js';

const campaign = client => client.election('a', 'ann').acquire();

/** Lets the local lease run out, calls `meanwhile`, and confirms that the session has survived. */
async function survive(node, meanwhile = () => {}) {
  node.time += 9500;
  await node.pass(50);
  meanwhile();
  await node.respond(await node.next('renew'), { last_event: 0 });
}

/** Resolves to a leader whose last check has failed, after one that passed. */
async function failedLeader(node, interval) {
  const { grant } = await node.begin((client, work) => campaign(client).then(work));
  await node.serve(interval);
  Array.from({ length: 3 }, () => grant.check());
  await survive(node, () => assert.throws(() => grant.check(), LockLostError));
  return grant;
}

const INNER = {
  run: (client, within, work) => client.lock('b').run(work, { within }),
  async plain(client, within, work) {
    const grant = await client.lock('b').acquire({ within });
    await work(grant);
    assert.equal(await grant.release(), false);
  },
};

for (const [name, form] of Object.entries(INNER)) {
  scripted(`${name}: a release leaves other work half of its lease`, async node => {
    node.warnings();
    const outer = await node.begin(FORMS.run);
    const inner = await node.begin((client, work) => form(client, undefined, work));
    inner.finish();
    await node.pass(4550);
    assert.deepEqual(inner.outcome, { value: undefined });
    outer.finish('done');
    await node.pass(2300);
    assert.deepEqual(outer.outcome, { value: 'done' });
  });
}

scripted('a job gives up on its result only inside other work, and warns', async node => {
  const warnings = node.warnings();
  const job = client => client.job('b', {}, () => 'done')();
  const outer = await node.begin((client, work) =>
    client.lock('a').run(async grant => {
      await work(grant);
      return await job(client);
    }),
  );
  const beside = track(job(node.client));
  await node.grant(await node.next('acquire'));
  await node.next('release');
  outer.finish();
  await node.grant(await node.next('acquire'));
  await node.pass(4550);
  assert.deepEqual(beside, {});
  assert.match(warnings.join(), /might run again/);
  await node.pass(2300);
  assert.deepEqual(outer.outcome, { value: 'done' });
});

scripted("a release spares the enclosing work's max hold, even without within", async node => {
  const outcome = track(
    node.client.lock('a').run(async () => await node.client.lock('b').run(() => 'done')),
  );
  await node.grant(await node.next('acquire'), { until_ms: node.time + 3000 });
  await node.grant(await node.next('acquire'));
  await node.pass(6000);
  assert.deepEqual(outcome, { value: 'done' });
});

scripted('a revocation is not taken for the max hold', async node => {
  const work = await node.begin(FORMS.run, { until_ms: node.time + 1000 });
  work.finish();
  const release = await node.next('release');
  await node.send({ event: 'lost', seen: 1, grant: work.id, status: 'forced' });
  await node.pass(1000);
  await node.respond(release, { status: 'not_held' });
  assert.equal(work.outcome.error?.code, 'lost');
});

scripted('a close does not hide a late revocation', async node => {
  const warnings = node.warnings();
  const work = await node.begin(FORMS.run);
  work.finish();
  const release = await node.next('release');
  await node.pass(4550);
  await node.reconnect().then(() => node.sent());
  track(node.client.close());
  assert.deepEqual(await node.sent(), []);
  await node.respond(release, { status: 'not_held' });
  await node.next('close');
  assert.match(warnings.join(), /background release of "a" failed/);
});

// fault:javascript-inner-release-spends-outer-lease
scripted('a release takes a tenth of what the enclosing work has left', async node => {
  const outer = await node.begin(FORMS.run, { until_ms: node.time + 400 });
  const inner = await node.begin((client, work) => INNER.run(client, outer.grant, work));
  inner.finish('done');
  await node.pass(20);
  assert.deepEqual(inner.outcome, { value: 'done' });
  outer.grant.check();
});

// fault:javascript-run-hides-revocation
scripted('only a revocation fails work that has returned', async node => {
  for (const [delay, outcome] of [
    [0, 'lost'],
    [1000, undefined],
  ]) {
    const work = await node.begin(FORMS.run, { until_ms: node.time + 1000 });
    work.finish();
    const release = await node.next('release');
    await node.pass(delay);
    await node.respond(release, { status: 'not_held' });
    assert.equal(work.outcome.error?.code, outcome);
  }
});

// fault:javascript-late-revocation-is-silent
scripted('a try waits for an overdue release, whose revocation is logged', async node => {
  const warnings = node.warnings();
  const work = await node.begin(FORMS.run);
  work.finish('done');
  const release = await node.next('release');
  await node.serve(5000);
  assert.deepEqual([work.outcome, warnings], [{ value: 'done' }, []]);
  await node.reconnect().then(() => node.sent());
  track(node.client.lock('a').tryAcquire());
  assert.deepEqual(await node.sent(), []);
  await node.respond(release, { status: 'not_held' });
  await node.next('acquire');
  assert.match(warnings.join(), /background release of "a" failed/);
});

for (const [interval, wait] of [
  [1000, 300_000],
  [121_000, 363_000],
]) {
  // fault:javascript-stopped-leader-stays
  // fault:javascript-slow-leader-is-resigned
  // fault:javascript-leader-in-a-step-is-resigned
  scripted(`a leader that checked after ${interval} ms makes way after ${wait} ms`, async node => {
    const warnings = node.warnings();
    const announced = () => warnings.filter(text => text.includes('blocks its standby'));
    const grant = await failedLeader(node, interval);
    assert.deepEqual([await node.serve(29_500), announced()], [[], []]);
    assert.deepEqual(await node.serve(1000), []);
    assert.match(announced().join(), new RegExp(`the client does in ${wait / 1000 - 30} s$`));
    assert.deepEqual([await node.serve(wait - 31_000), announced().length], [[], 1]);
    const [release] = await node.serve(1000);
    assert.equal(release?.op, 'release');
    assert.match(warnings.at(-1), /^resigned for a leader that has not checked again/);
    assert.throws(() => grant.check(), LockLostError);
  });
}

// fault:javascript-asking-leader-is-resigned
scripted('a leader that asks again keeps its lock, without reminders', async node => {
  const warnings = node.warnings();
  const grant = await failedLeader(node, 1000);
  await node.serve(299_000);
  grant.check();
  warnings.length = 0;
  assert.deepEqual([await node.serve(1_000_000), warnings], [[], []]);
});

scripted('another outage restarts the wait for a leader', async node => {
  node.warnings();
  await failedLeader(node, 1000);
  await node.serve(20_000);
  await survive(node);
  assert.deepEqual(await node.serve(299_500), []);
  assert.equal((await node.serve(1000)).length, 1);
});

scripted('an outage logs one line, and later messages visit no revived grant', async node => {
  const warnings = node.warnings();
  const grants = [await node.hold(), await node.hold(), await node.hold()];
  await survive(node, () => grants.forEach(grant => assert.throws(() => grant.check())));
  assert.deepEqual(warnings.splice(0), ['grant is valid again: "a" and 2 more']);
  const original = Object.getOwnPropertyDescriptor(Retention.prototype, 'isRevivable');
  Object.defineProperty(Retention.prototype, 'isRevivable', { get: () => assert.fail('visited') });
  try {
    await node.serve(11_000);
  } finally {
    Object.defineProperty(Retention.prototype, 'isRevivable', original);
  }
  assert.match(warnings.join('\n'), /^still holding .*"a" and 2 more$/);
});

// fault:javascript-retry-is-silent
scripted('a refusal that is retried is logged once, and named in the error', async node => {
  const warnings = node.warnings();
  const outcome = track(node.client.lock('a').acquire({ timeout: 5000 }));
  while (!outcome.error) {
    for (const { id, op } of await node.sent()) {
      const refusal = { id, status: 'retry', retry_ms: 100, error: 'widgets: 7' };
      const responses = { acquire: refusal, open: { event: 'opened', session: '7' } };
      await node.send(responses[op] ?? { id, status: 'ok' });
    }
    await node.pass(100);
  }
  assert.ok(outcome.error instanceof UnavailableError);
  assert.match(outcome.error.message, /widgets: 7/);
  assert.deepEqual(warnings, ['still retrying a request that the node refuses: widgets: 7']);
});

scripted("a release without a store's verdict is not confirmed", async node => {
  node.warnings();
  const released = (await node.hold()).release();
  await node.respond(await node.next('release'), { status: 'abandoned', error: 'unknown' });
  assert.equal(await released, false);
});
