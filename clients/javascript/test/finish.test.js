// The end of a ticket on a real node, when a partition, a close or the exit comes in between.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Client } from '../src/index.mjs';
import test from './timed.js';
import {
  clientFor,
  freeAddress,
  runProgram,
  startNodes,
  startProxy,
  until,
  warningsOf,
} from './world.js';

const STAYS_HELD = /"a" might stay held for its ticket/;
const TICKET = `lockd1.YQ.${'0'.repeat(32)}`;

const [{ address }] = await startNodes([freeAddress()]);

async function detachedLock(t) {
  const lock = clientFor(t, address).lock(t.name);
  return { lock, ticket: await lock.run(grant => grant.detach({ maxHold: 600_000 })) };
}

/** Resolves to a proxy that drops every request while it `isDown`. */
async function startPartition() {
  const proxy = await startProxy(address, text => (proxy.isDown ? '' : text));
  return proxy;
}

/** Runs a program whose discard continues in the background, and resolves to its output. */
function afterDiscard(source, { endpoint, ticket, ttl }) {
  const program = `
    import { Client } from 'lockd';
    const client = new Client(undefined, { ttl: ${ttl} });
    await client.discard('${ticket}', { timeout: 1 }).catch(error => console.log(error.code));
    ${source}`;
  return runProgram(program, endpoint);
}

test('a success frees the lock, although its session expires first', async t => {
  const { lock, ticket } = await detachedLock(t);
  const proxy = await startPartition();
  const worker = clientFor(t, proxy.address, { ttl: 3000 });
  await worker.resume(ticket).run(async () => {
    await worker.lock('witness').acquire();
    proxy.isDown = true;
  });
  await clientFor(t, address)
    .lock('witness')
    .run(() => {});
  assert.equal(await lock.isLocked(), true);
  proxy.isDown = false;
  proxy.cut();
  await until(async () => !(await lock.isLocked()));
});

test('a close rejects and warns if a success is not delivered', async t => {
  const { lock, ticket } = await detachedLock(t);
  const warnings = warningsOf(t);
  const proxy = await startPartition();
  const worker = new Client(proxy.address, { ttl: 3000, timeout: 3000, backgroundRelease: true });
  await worker.resume(ticket).run(() => (proxy.isDown = true));
  const message = /^"a close rejects.*" might stay held for its ticket/;
  await assert.rejects(worker.close(), { name: 'UnavailableError', message });
  assert.equal(warnings.filter(warning => message.test(warning)).length, 1);
  assert.equal(await lock.isLocked(), true);
});

test('the exit waits for a finish', async t => {
  const { lock, ticket } = await detachedLock(t);
  const proxy = await startPartition();
  proxy.isDown = true;
  const exited = afterDiscard('', { endpoint: proxy.address, ticket, ttl: 600_000 });
  await once(exited.child.stdout, 'data');
  proxy.isDown = false;
  proxy.cut();
  assert.equal((await exited).stderr, '');
  assert.equal(await lock.isLocked(), false);
});

for (const [how, source] of [
  ['the end of the event loop', ''],
  ['process.exit', 'process.exit();'],
  ['a close that no code awaits', 'client.close();'],
]) {
  test(`${how} warns of an unconfirmed finish`, async () => {
    const proxy = await startPartition();
    proxy.isDown = true;
    const options = { endpoint: proxy.address, ticket: TICKET, ttl: 500 };
    const { stderr } = await afterDiscard(source, options);
    assert.match(stderr, STAYS_HELD);
    assert.ok(!stderr.includes(TICKET.split('.')[2]));
  });
}
