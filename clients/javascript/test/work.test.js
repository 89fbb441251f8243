// The lock outlasts the work: rules R1 to R5 of docs/internals/leases.md.
import assert from 'node:assert/strict';
import { LockLostError } from '../src/index.mjs';
import { FORMS, scripted, track } from './script.js';

const ENDED = { event: 'ended', error: 'expired' };

/** Starts work that has asked for its signal. */
async function start(node, form, fields) {
  const work = await node.begin(form, fields);
  return Object.assign(work, { signal: work.grant.signal });
}

/** Lets the local lease expire. The session survives, but an event that is missing delays revivals. */
async function expire(node) {
  node.time += 9500;
  await node.pass(100);
  await node.respond(await node.next('renew'), { last_event: 1 });
}

for (const [name, form] of Object.entries(FORMS)) {
  // fault:javascript-release-under-work
  // fault:javascript-release-precedes-result
  scripted(`${name}: an expired grant is released only when its work returns`, async node => {
    node.warnings();
    const work = await start(node, form);
    await expire(node);
    assert.ok(work.signal.reason instanceof LockLostError);
    assert.deepEqual(await node.serve(12_000), []);
    await assert.rejects(work.grant.extend(5000), LockLostError);
    await assert.rejects(work.grant.store('late'), LockLostError);
    work.finish();
    const release = await node.next('release');
    assert.equal(release.void, undefined);
    if (name === 'job') {
      assert.equal(release.end?.result, 'ok');
      await node.respond(release);
    }
    assert.ok(work.outcome.error instanceof LockLostError);
    assert.deepEqual(await node.sent(), []);
  });

  scripted(`${name}: close does not wait for the work that awaits it`, async node => {
    const closeAt = async depth => await (depth > 0 ? closeAt(depth - 1) : node.client.close());
    track(form(node.client, () => closeAt(20)));
    await node.grant(await node.next('acquire'));
    await node.pass(0);
    await node.respond(await node.next('release'));
    await node.next('close');
  });

  // fault:javascript-close-releases-under-work
  scripted(`${name}: close stops the work, and releases nothing before it returns`, async node => {
    const warnings = node.warnings();
    const plain = await node.hold();
    const work = await start(node, form);
    const closed = track(node.client.close());
    assert.deepEqual(await node.serve(500), []);
    assert.equal(work.signal.reason.code, 'closed');
    assert.deepEqual(closed, name === 'block' ? { value: undefined } : {});
    assert.deepEqual(await node.serve(10_000), []);
    assert.deepEqual(closed, { value: undefined });
    assert.match(warnings.join(), /"a" still runs 10000 ms after/);
    plain.check();
    work.grant.check();
    work.finish();
    await node.respond(await node.next('release'));
    assert.deepEqual(work.outcome, {});
    await node.respond(await node.next('close'));
    assert.deepEqual(work.outcome, { value: undefined });
  });
}

scripted(
  'only the cluster ends a max hold under work, which leaves nothing to send',
  async node => {
    const work = await start(node, FORMS.run, { until_ms: node.time + 1000 });
    assert.deepEqual([await node.serve(900), work.signal.aborted], [[], true]);
    await node.send({ event: 'lost', seen: 1, grant: work.id, status: 'max_hold' });
    work.finish();
    assert.deepEqual(await node.sent(), []);
  },
);

scripted('a second release repeats a loss that only the first has revealed', async node => {
  const grant = await node.hold();
  track(grant.release());
  await node.respond(await node.next('release'), { status: 'not_held' });
  await assert.rejects(grant.release(), LockLostError);
  await grant[Symbol.asyncDispose]();
});

scripted('an abort listener can release a lost grant, and a try follows that', async node => {
  const warnings = node.warnings();
  const grant = await node.hold({ until_ms: node.time + 1000 });
  grant.signal.onabort = () => track(grant.release());
  await node.pass(900);
  track(node.client.lock('a').tryAcquire());
  await node.respond(await node.next('release'), { status: 'not_held', error: 'not held' });
  await node.next('acquire');
  assert.deepEqual(warnings, []);
});

scripted('a campaign waits for the release of its lost term', async node => {
  const work = await start(node, FORMS.election);
  await expire(node);
  const election = node.client.election('a', 'ann');
  const [waiting, ...failing] = [{}, { timeout: 0 }, { timeout: 300 }, { within: work.grant }].map(
    options => track(election.acquire(options)),
  );
  assert.deepEqual(await node.serve(500), []);
  assert.deepEqual(
    failing.map(({ error }) => error?.code),
    ['busy', 'timeout', 'lost'],
  );
  work.finish();
  await node.pass(100);
  await node.respond(await node.next('release'));
  await node.grant(await node.next('acquire'));
  waiting.value.check();
});

scripted('work from an ended session postpones the close of the next one', async node => {
  const work = await start(node, FORMS.run);
  await node.send(ENDED);
  await assert.rejects(work.grant.release(), LockLostError);
  const nested = track(node.client.lock('b').acquire({ within: work.grant }));
  await node.accept();
  const granted = node.grant(await node.next('acquire'));
  track(node.client.close()); // before the delivery
  await granted;
  assert.deepEqual(await node.sent(), []);
  nested.value.check();
  work.finish();
  await node.next('close');
});

scripted('close releases a grant whose work has not started', async node => {
  await start(node, FORMS.run);
  const late = track(node.client.lock('b').run(assert.fail));
  const granted = node.grant(await node.next('acquire'), { grant: 'late' });
  track(node.client.close());
  await granted;
  assert.deepEqual([(await node.next('release')).grant, late.error.code], ['late', 'closed']);
});

scripted('work that has released its grant still postpones the close', async node => {
  const work = await start(node, FORMS.run);
  track(work.grant.release());
  track(node.client.close());
  await node.respond(await node.next('release'));
  assert.deepEqual(await node.sent(), []);
  work.finish();
  await node.next('close');
});

// fault:javascript-close-ignores-blocks
scripted('close waits only for functions, but the session outlasts a block too', async node => {
  const block = await start(node, FORMS.block);
  const work = await start(node, FORMS.run);
  const closed = track(node.client.close());
  assert.deepEqual([await node.serve(500), closed], [[], {}]);
  work.finish();
  await node.respond(await node.next('release'));
  assert.deepEqual([await node.serve(500), closed], [[], { value: undefined }]);
  block.grant.check();
  block.finish();
  await node.respond(await node.next('release'));
  await node.next('close');
});

scripted('close does not take a caller for work because of its name', async node => {
  await start(node, FORMS.run);
  const lockdWorker = async () => await node.client.close();
  const closed = track(lockdWorker());
  assert.deepEqual([await node.serve(500), closed], [[], {}]);
});

scripted('close waits for one timeout if the release gets no response', async node => {
  const work = await start(node, FORMS.run);
  const closed = track(node.client.close());
  await node.serve(1000);
  work.finish();
  await node.pass(9500);
  assert.deepEqual(closed, { value: undefined });
});
