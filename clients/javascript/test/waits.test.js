// How long an acquire waits for a cluster that is down or busy.
import assert from 'node:assert/strict';
import { Client, NotAcquiredError, UnavailableError } from '../src/index.mjs';
import { LIMITS } from '../src/protocol.js';
import { scripted, track } from './script.js';

scripted('a wait outlasts an outage at startup and warns once, but a try fails', async node => {
  track(node.client.close());
  await node.respond(await node.next('close'));
  const warnings = node.warnings();
  node.refuses = true;
  node.client = new Client('192.0.2.1:1');
  const waiting = track(node.client.election('a', 'ann').acquire());
  const trying = track(node.client.lock('b').tryAcquire());
  await node.pass(2900);
  assert.deepEqual([trying, warnings], [{}, []]);
  await node.pass(200);
  assert.ok(trying.error instanceof UnavailableError);
  await node.pass(12_000);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /still waiting for "a".*ECONNREFUSED/);
  node.refuses = false;
  await node.pass(1300);
  await node.accept();
  await node.grant(await node.next('acquire'));
  waiting.value.check();
});

scripted('a try outlasts a restart and the following election', async node => {
  const [, trying] = await node.acquire({ timeout: 0 });
  node.refuses = true;
  node.socket.emit('close');
  await node.pass(2800);
  node.refuses = false;
  await node.pass(7100);
  assert.deepEqual(trying, {});
  await node.pass(200);
  assert.ok(trying.error instanceof UnavailableError);
});

scripted('the time behind a full window counts toward the timeout', async node => {
  for (let i = 0; i <= LIMITS.window; i++) {
    track(node.client.lock('a').acquire({ timeout: 2000 }));
  }
  const [first] = await node.sent();
  await node.pass(1500);
  await node.respond(first, { status: 'queued' });
  assert.equal((await node.next('acquire')).wait_ms, 500);
});

scripted('a timeout that arrives behind others is no outage', async node => {
  const batch = [];
  for (let i = 0; i < 22; i++) {
    const [line, outcome] = await node.acquire({ timeout: 100 });
    await node.respond(line, { status: 'queued' });
    batch.push({ id: line.id, outcome });
  }
  for (const { id } of batch) {
    await node.serve(500);
    await node.send({ event: 'done', id, status: 'timeout', error: 'held' });
  }
  assert.ok(batch.slice(0, 20).every(({ outcome }) => outcome.error instanceof NotAcquiredError));
  assert.match(batch[0].outcome.error.message, /timeout: 100 ms/);
  assert.match(batch[21].outcome.error.message, /^"a": no response within 10000 ms/);
});
