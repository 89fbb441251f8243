import assert from 'node:assert/strict';
import { UnavailableError, UnsupportedError } from '../src/index.mjs';
import test from './timed.js';
import {
  clientFor,
  freeAddress,
  get,
  large,
  post,
  short,
  sized,
  show,
  startNodes,
  startProxy,
  until,
  untilWaiters,
} from './world.js';

const nodes = await startNodes(Array.from({ length: short ? 1 : 3 }, freeAddress));
const endpoints = nodes.map(node => node.address);
const { address } = nodes.at(-1);

test('a waiter continues in a new session when its own ends', sized, async t => {
  const holder = await clientFor(t, address).lock('expiry').acquire();
  const waiting = clientFor(t, address).lock('expiry').acquire({ timeout: 600_000 });
  const session = async () => (await show(address, 'expiry')).waiters[0]?.session;
  const first = await until(session);
  await post(address, `sessions/${first}/end`);
  await until(async () => ((await session()) ?? first) !== first);
  await holder.release();
  await waiting;
});

test('a request whose response is lost executes once', sized, async t => {
  const proxy = await startProxy(address);
  const semaphore = clientFor(t, proxy.address).semaphore('once', 5);
  await semaphore.isLocked();
  proxy.muted = true;
  const acquire = semaphore.acquire();
  await until(async () => (await show(address, 'once')).holders.length);
  proxy.muted = false;
  proxy.cut();
  await (await acquire).release();
  assert.equal(await semaphore.isLocked(), false);
});

test(
  'a timeout without a response is not NotAcquired, and the acquire is abandoned',
  sized,
  async t => {
    const proxy = await startProxy(address);
    const lock = clientFor(t, proxy.address).lock('unknown');
    await lock.isLocked();
    proxy.muted = true;
    await assert.rejects(lock.tryAcquire({ timeout: 1 }), UnavailableError);
    proxy.muted = false;
    proxy.cut();
    await clientFor(t, address).lock('unknown').acquire();
  },
);

test(
  'after the timeout, a release continues in the background and an acquire keeps waiting',
  sized,
  async t => {
    let down = false;
    const proxy = await startProxy(address, text => (down ? '' : text));
    const client = clientFor(t, proxy.address, { timeout: 300 });
    const lock = client.lock('background');
    const grant = await until(() => lock.acquire().catch(() => null)); // connecting can take longer
    down = true;
    const waiting = lock.acquire();
    assert.equal(await grant.release(), false);
    await assert.rejects(lock.isLocked(), UnavailableError);
    down = false;
    proxy.cut();
    await waiting;
  },
);

test('if no node was ever reachable, the error names each', async t => {
  const dead = [freeAddress(), freeAddress()];
  const lock = clientFor(t, dead, { timeout: 500 }).lock('x');
  const error = await lock.tryAcquire().then(assert.fail, rejection => rejection);
  assert.ok(error instanceof UnavailableError);
  assert.equal(error.cause.code, 'ECONNREFUSED');
  for (const node of dead) {
    assert.ok(error.message.includes(`${node}: connect ECONNREFUSED`), error.message);
  }
});

test('an endpoint that responds with 404 is skipped', async t => {
  const other = await startProxy(address, text => text.replace('/v1/stream', '/v1/absent'));
  await assert.rejects(
    clientFor(t, [other.address, other.address]).lock('absent').acquire(),
    error => error instanceof UnsupportedError && /not a lockd node/.test(error.message),
  );
  await clientFor(t, [other.address, address]).lock('absent').acquire();
});

for (const signal of ['SIGSTOP', 'SIGKILL']) {
  test(`a waiter keeps its position when its node gets ${signal}`, large, async t => {
    // A client with several endpoints uses the leader.
    const leader = await until(async () => (await get(endpoints[0], 'status')).leader);
    const victim = nodes[Number(leader.slice(1))];
    const { address } = nodes.find(node => node !== victim);
    const holding = clientFor(t, endpoints).lock(signal);
    const holder = await holding.acquire();
    const order = [];
    const lock = clientFor(t, endpoints).lock(signal);
    const first = lock.run(() => order.push('first'));
    await untilWaiters(address, signal, 1);
    const second = clientFor(t, address)
      .lock(signal)
      .run(() => order.push('second'));
    await untilWaiters(address, signal, 2);
    await (signal === 'SIGSTOP' ? victim.pause() : victim.kill(signal));
    // The waiter reconnects first, because one that is still away could be skipped. Without these
    // requests, the clients would detect a paused node only at their next renewal.
    await Promise.all([lock.isLocked(), holding.isLocked()]);
    await holder.release();
    await first;
    await second;
    victim.kill('SIGCONT');
    assert.deepEqual(order, ['first', 'second']);
  });
}
