'use strict';
// The JavaScript twin of main.go, which has the protocol. usage: node probe.js PACKAGE-DIRECTORY

const { createInterface } = require('node:readline');

/** @type {typeof import('../../../clients/javascript/src/index.js')} */
const { Client } = require(process.argv[2]);

/** @typedef {() => Promise<unknown>} Operation */

const PERMITS_LIMIT = 100_000;
// V8 optimizes a function only after thousands of calls.
const WARM_UP_CALLERS = 200;

const client = new Client(undefined, { ttl: 300_000, timeout: 60_000 });
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

const random = (limit = 2 ** 52) => Math.floor(Math.random() * limit);
const fresh = () => `tenant/${random(500)}/order/${random().toString(16)}`;
const nothing = () => {};

/**
 * @param {string} feature
 * @param {number} size
 * @param {AsyncDisposableStack} stack
 * @returns {Promise<Operation | undefined>}
 */
async function prepare(feature, size, stack) {
  const name = fresh();
  const queue = `crowd/queue/${size}`;
  if (feature === 'store') {
    const grant = stack.use(await client.lock(name).acquire());
    return () => grant.store(random().toString(16).padStart(size, '0'));
  }
  /** @type {Record<string, Operation>} */
  const operations = {
    mutex: () => client.lock(fresh()).run(nothing),
    contended: () => client.lock(name).run(nothing),
    reader: () => client.rwlock(`crowd/readers/${size}`).read.run(nothing),
    permits: () =>
      client.semaphore(`crowd/permits/${size}`, PERMITS_LIMIT, { permits: 3 }).run(nothing),
    set: () => client.all(Array.from({ length: size }, fresh)).run(nothing),
    campaign: () => client.election(fresh(), 'web-1').run(nothing),
    is_locked: () => client.lock(queue).isLocked(),
    load: () => client.lock(queue).load(),
    holders: () => client.lock(queue).holders(),
    job: client.job(name, {}, nothing),
    tick: client.job(
      name,
      { schedule: '*/10 * * * *', tz: 'Europe/Berlin', window: 600_000 },
      nothing,
    ),
  };
  return operations[feature];
}

/**
 * Runs each caller at least once, and until the time is up.
 * @param {Operation} operation
 * @param {number} callers
 * @param {number} seconds
 */
async function repeat(operation, callers, seconds) {
  const end = performance.now() + 1000 * seconds;
  let count = 0;
  const loop = async () => {
    do {
      await operation();
      count++;
    } while (performance.now() < end);
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return count;
}

/**
 * Serves one request, and returns its last line.
 * @param {string} feature
 * @param {number} size
 * @param {number} seconds
 */
async function exchange(feature, size, seconds) {
  const callers = feature === 'contended' ? size : 1;
  await using stack = new AsyncDisposableStack();
  const operation = await prepare(feature, size, stack);
  if (!operation) return 'lacks';
  await repeat(operation, callers, 0);
  console.log('ready');
  await input.next();
  const before = process.cpuUsage();
  const count = await repeat(operation, callers, seconds);
  const { user, system } = process.cpuUsage(before);
  console.log(`${count} ${(user + system) / 1e6}`);
  await input.next();
  return 'stopped';
}

async function main() {
  await repeat(() => client.lock(fresh()).run(nothing), WARM_UP_CALLERS, 1);
  for (let line = await input.next(); !line.done; line = await input.next()) {
    const [feature, size, seconds] = line.value.split(' ');
    console.log(await exchange(feature, Number(size), Number(seconds)));
  }
  await client.close();
}

main();
