// A grant that never reaches its caller must leave no min hold, or a job would run on no host.
import assert from 'node:assert/strict';
import { scripted, track } from './script.js';

const MIN_HOLD = { minHold: 60_000 };

/** Resolves to an acquire that was granted too late to be valid, and waits for a renewal. */
async function staleGrant(node, options) {
  const [line, outcome] = await node.acquire(options, MIN_HOLD);
  await node.respond(line, { status: 'queued' });
  node.time += 9500;
  await node.handOver(line);
  return { line, outcome, renewal: await node.next('renew') };
}

scripted('the release of a delivered grant keeps its min hold', async node => {
  const [line, outcome] = await node.acquire({}, MIN_HOLD);
  assert.equal(line.min_hold_ms, 60_000);
  await node.grant(line);
  track(outcome.value.release());
  assert.equal((await node.next('release')).void, undefined);
});

scripted('a grant whose caller has given up is void', async node => {
  const controller = new AbortController();
  const [line, outcome] = await node.acquire({ signal: controller.signal }, MIN_HOLD);
  controller.abort();
  await node.grant(line);
  assert.equal(outcome.error, controller.signal.reason);
  assert.equal((await node.next('release')).void, true);
});

scripted('close first abandons an unfinished acquire', async node => {
  const [line] = await node.acquire({}, MIN_HOLD);
  track(node.client.close());
  const abandon = await node.next('abandon');
  assert.equal(abandon.target, line.id);
  await node.respond(abandon);
  await node.next('close');
});

scripted('close first voids a grant that waits for a renewal', async node => {
  await staleGrant(node);
  track(node.client.close());
  const release = await node.next('release');
  assert.equal(release.void, true);
  await node.respond(release);
  await node.next('close');
});

scripted('close does not overtake a void release', async node => {
  const controller = new AbortController();
  const { renewal } = await staleGrant(node, { signal: controller.signal });
  controller.abort();
  await node.respond(renewal);
  await node.next('release');
  track(node.client.close());
  assert.equal((await node.next('release')).void, true);
});

scripted('close returns if the session ends during its abandons', async node => {
  await node.acquire({}, MIN_HOLD);
  const closed = track(node.client.close());
  const abandon = await node.next('abandon');
  await Promise.all([node.respond(abandon), node.send({ event: 'ended', error: 'expired' })]);
  assert.deepEqual(closed, { value: undefined });
});
