import assert from 'node:assert/strict';
import { InvalidError, NotAcquiredError, UnavailableError } from '../src/index.mjs';
import test from './timed.js';
import { clientFor, freeAddress, startNodes, until } from './world.js';

const [low, high] = [freeAddress(), freeAddress()].sort();
const [[node]] = await Promise.all([startNodes([low]), startNodes([high])]);

test('a client that names its cluster uses no other', async t => {
  await assert.rejects(
    clientFor(t, high, { cluster: 'another' }).lock('a').acquire(),
    InvalidError,
  );
});

test('clients with endpoints of two clusters choose the same one, and stay there', async t => {
  const warning = t.mock.method(process, 'emitWarning', () => {});
  await clientFor(t, low).lock('a').acquire();
  // On a slow host, the other endpoint can respond too late.
  const lock = await until(async () => {
    const candidate = clientFor(t, [high, low]).lock('a');
    await candidate.isLocked();
    return warning.mock.callCount() > 0 && candidate;
  });
  await assert.rejects(lock.acquire({ timeout: 0 }), NotAcquiredError);
  await node.pause(); // otherwise the node can still queue the next acquire
  try {
    await assert.rejects(lock.acquire({ timeout: 3000 }), UnavailableError);
  } finally {
    node.kill('SIGCONT');
  }
});
