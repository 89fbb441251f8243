// A grant's values take effect in the order of the calls, whatever the network does.
import assert from 'node:assert/strict';
import { LockLostError, UnavailableError } from '../src/index.mjs';
import { scripted, track } from './script.js';

/** Starts two stores, and resolves to the first one's line, which must be the only one. */
async function twoStores(node, grant) {
  const first = track(grant.store('first'));
  const second = track(grant.store('second'));
  const line = await node.next('store');
  assert.equal(line.value, 'first');
  return { line, first, second };
}

scripted('a store waits for the response to the one before, and retry is none', async node => {
  const { line } = await twoStores(node, await node.hold());
  await node.send({ id: line.id, status: 'retry', retry_ms: 0 });
  await node.pass(50);
  assert.deepEqual(await node.next('store'), line);
  await node.respond(line);
  assert.equal((await node.next('store')).value, 'second');
});

scripted('a store outlives its caller, and later ones keep waiting', async node => {
  const grant = await node.hold();
  const { line, first } = await twoStores(node, grant);
  node.time += 8000;
  await node.pass(50);
  await node.respond(await node.next('renew'));
  node.time += 2000;
  await node.pass(50);
  assert.ok(first.error instanceof UnavailableError);
  await node.reconnect();
  assert.deepEqual(await node.sent(), [line]);
  await node.respond(line);
  assert.equal((await node.next('store')).value, 'second');
});

scripted('a rejected store that was sent twice is abandoned before the next', async node => {
  const { line, first } = await twoStores(node, await node.hold());
  await node.reconnect();
  await node.next('store');
  await node.respond(line, { status: 'forbidden', error: 'denied' });
  const abandon = await node.next('abandon');
  assert.equal(abandon.target, line.id);
  await node.respond(abandon);
  assert.match(first.error.message, /might have stored/);
  assert.equal((await node.next('store')).value, 'second');
});

scripted('no store is sent for a grant that has expired meanwhile', async node => {
  const { line, second } = await twoStores(node, await node.hold());
  node.time += 9500;
  await node.respond(line);
  assert.ok(second.error instanceof LockLostError);
  assert.deepEqual(await node.sent(), []);
});
