import assert from 'node:assert/strict';
import os from 'node:os';
import { LockLostError } from '../src/index.mjs';
import { BootClock, now } from '../src/clock.js';
import { Lease } from '../src/lease.js';
import test from './timed.js';
import {
  blockEventLoop,
  clientFor,
  freeAddress,
  large,
  runProgram,
  show,
  startNodes,
  startProxy,
  until,
} from './world.js';

const [{ address }] = await startNodes([freeAddress()]);

test('a lease counts from when the request was sent, less the margin', () => {
  const hour = 3_600_000;
  const lease = new Lease(hour);
  assert.equal(lease.covers(), false);
  lease.credit(now() - 0.9 * hour, 5000);
  assert.equal(lease.covers(), false);
  lease.credit(now() - 0.5 * hour, 5000);
  assert.equal(lease.covers(), true);
  assert.equal(lease.covers(5000 + 0.55 * hour), false);
});

const HOURS = 3 * 3_600_000;

for (const [error, end, lostBy] of [
  ['a past slew', 60_000, at => Math.min(at, 48_000) / 12],
  ['a hidden pause long ago', 90_000, at => (at > 30_000 ? 2500 : 0)],
  ['a clock that loses a twelfth for hours', HOURS, at => at / 12],
]) {
  // fault:javascript-lease-keeps-offset
  test(`${error} lengthens neither the lease nor a max hold`, () => {
    const lease = new Lease(10_000);
    for (let at = 0; at <= end; at += 3000) {
      lease.credit(at - lostBy(at), at);
    }
    const present = end - lostBy(end);
    assert.equal(lease.deadline() - present, 9000);
    assert.equal(lease.deadline(end + 5000) - present, 4500);
    assert.equal(lease.deadline(end + HOURS) - present, 9000);
  });
}

test('after a blocked event loop, check and signal report the loss before any timer runs', async t => {
  const client = clientFor(t, address, { ttl: 1000 });
  const [a, b] = await Promise.all(
    ['a', 'b'].map(name => client.lock(`blocked/${name}`).acquire()),
  );
  blockEventLoop(1000);
  assert.throws(() => a.check(), LockLostError);
  assert.equal(b.signal.aborted, true);
});

test('work does not start with a grant that has expired behind other work', async t => {
  const client = clientFor(t, address, { ttl: 1000 });
  await client.lock('batch').isLocked();
  const wasValid = [];
  const runs = ['a', 'b'].map(name =>
    client.lock(`batch/${name}`).run(grant => {
      wasValid.push(!grant.signal.aborted);
      blockEventLoop(wasValid.length === 1 ? 1000 : 0);
    }),
  );
  await new Promise(resolve => setImmediate(resolve));
  blockEventLoop(200); // the grants arrive together
  await Promise.allSettled(runs);
  assert.equal(wasValid[1], true);
});

test('a holder without responses stops before another client gets the lock', large, async t => {
  const proxy = await startProxy(address);
  const lock = clientFor(t, proxy.address, { ttl: 1000 }).lock('muted');
  const grant = await lock.acquire();
  const { signal } = grant;
  proxy.muted = true;
  const next = await clientFor(t, address).lock('muted').acquire();
  assert.throws(() => grant.check(), LockLostError);
  assert.ok(signal.aborted);
  proxy.muted = false;
  await next.release();
  assert.ok((await lock.acquire()).token > next.token); // in a new session
});

test('the signal aborts without a check and without a node', async t => {
  const proxy = await startProxy(address);
  const { signal } = await clientFor(t, proxy.address, { ttl: 1000 }).lock('silent').acquire();
  proxy.muted = true;
  await until(() => signal.aborted);
  proxy.muted = false;
});

test('a blocked event loop causes no reconnect', large, async t => {
  const proxy = await startProxy(address);
  const lock = clientFor(t, proxy.address).lock('late');
  // A stall of the host can cause one, but not every time.
  await until(async () => {
    await lock.isLocked();
    const before = proxy.connections;
    const response = lock.isLocked();
    await new Promise(resolve => setImmediate(resolve));
    blockEventLoop(2100);
    await response;
    return proxy.connections === before;
  });
});

test('extend moves the end of a max hold', large, async t => {
  const client = clientFor(t, address, { ttl: 2000 });
  // A stall of the host can end either grant early.
  await until(async () => {
    try {
      const long = await client.lock(`long/${now()}`, { maxHold: 700 }).acquire();
      await long.extend(600_000);
      const { signal } = await client.lock('short', { maxHold: 700 }).acquire();
      await until(() => signal.aborted);
      return !long.signal.aborted && /max hold/.test(signal.reason.message);
    } catch (error) {
      assert.ok(error instanceof LockLostError);
    }
  });
});

test('a program that never closes its client waits for its request, then exits and releases', async () => {
  const { stdout } = await runProgram(
    `
    import { Client } from 'lockd';
    const lock = new Client(undefined, { ttl: 600_000, timeout: 600_000 }).lock('forgotten');
    const first = await lock.acquire();
    setTimeout(() => first.release(), 100).unref();
    (await lock.acquire()).signal.onabort = event => console.log(event.target.reason.name);`,
    address,
  );
  assert.equal(stdout, 'ClosedError\n');
  await until(async () => (await show(address, 'forgotten')).holders.length === 0);
});

// A test cannot suspend its host, so the remaining ones replace the system's clocks.

test('a step of the wall clock does not move the clock', t => {
  const wall = Date.now;
  for (const step of [-1e9, 1e9]) {
    const before = now();
    const mock = t.mock.method(Date, 'now', () => wall() + step);
    const after = now();
    mock.mock.restore();
    assert.ok(after >= before && after < before + 1e8);
  }
});

test('system sleep ends a lease', async t => {
  const grant = await clientFor(t, address).lock('sleep').acquire();
  const wall = Date.now;
  const { uptime } = os;
  t.mock.method(Date, 'now', () => wall() + 3_600_000);
  t.mock.method(os, 'uptime', () => uptime() + 3600);
  assert.throws(() => grant.check(), LockLostError);
  assert.equal(await grant.release(), true); // the node has not slept
  await clientFor(t, address).lock('sleep').acquire();
});

/** Returns a clock on a simulated host whose uptime is rounded down to a resolution, in ms. */
function simulatedClock(resolution, bootedBefore) {
  const host = { running: 0, slept: 0, wallSet: 0 };
  const clock = new BootClock({
    running: () => host.running,
    wall: () => host.running + host.slept + host.wallSet,
    uptime: () => {
      const uptime = bootedBefore + host.running + host.slept;
      return (uptime - (uptime % resolution)) / 1000;
    },
  });
  return { host, clock };
}

for (const resolution of [10, 1000]) {
  test(`an uptime in steps of ${resolution} ms is not mistaken for sleep`, () => {
    for (const bootedBefore of [5000, 5500, 5999]) {
      const { host, clock } = simulatedClock(resolution, bootedBefore);
      for (; host.running < 3000; host.running += 7) {
        assert.equal(clock.now(), host.running);
      }
    }
  });

  test(`an uptime in steps of ${resolution} ms hides no more than 20 ms of a sleep`, () => {
    for (const bootedBefore of [5000, 5500, 5999]) {
      const { host, clock } = simulatedClock(resolution, bootedBefore);
      clock.now();
      for (const sleep of [300, 50, 60_000, 999]) {
        host.running += 130;
        const before = clock.now();
        host.slept += sleep;
        const counted = clock.now() - before;
        assert.ok(counted >= sleep - 20 && counted <= sleep, `${counted} of ${sleep} ms`);
      }
    }
  });
}

test('sleep counts even if the wall clock is set back meanwhile', () => {
  const { host, clock } = simulatedClock(10, 5500);
  clock.now();
  host.slept = 60_000;
  host.wallSet = -120_000;
  assert.ok(clock.now() >= 60_000 - 20);
});

test('steps of the wall clock do not add up, as when a test advances fake timers', () => {
  const { host, clock } = simulatedClock(10, 5500);
  for (; host.running < 1000; host.running++) {
    host.wallSet += 1000;
    assert.equal(clock.now(), host.running);
  }
});
