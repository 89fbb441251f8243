// redis-semaphore 5.8.0 over ioredis. The class comes before the other
// arguments: Mutex, RedlockMutex, Semaphore or MultiSemaphore. A semaphore is a
// mutex here when one holder takes all permits.
'use strict';

const { Mutex, RedlockMutex, Semaphore, MultiSemaphore } = require('redis-semaphore');
const mutexAnswers = require('./answers');
const { ioredis } = require('./connect');
const { run } = require('./contract');

const constructors = {
  Mutex: (redis, key, options) => new Mutex(redis, key, options),
  RedlockMutex: (redis, key, options) => new RedlockMutex([redis], key, options),
  Semaphore: (redis, key, options, max = 1) => new Semaphore(redis, key, max, options),
  MultiSemaphore: (redis, key, options, max = 2, permits = 2) =>
    new MultiSemaphore(redis, key, max, permits, options),
};
const [kind] = process.argv.splice(2, 1);

run(ioredis, (redis, report) => {
  const take = async (key, options, ...sizes) => {
    const lock = constructors[kind](redis, key, { onLockLost: report, ...options }, ...sizes);
    return (await lock.tryAcquire()) && { key, lock };
  };
  const once = { acquireAttemptsLimit: 1, refreshInterval: 0 };
  const owner = {
    acquire: (key, ttl, ...sizes) => take(key, { ...once, lockTimeout: ttl }, ...sizes),
    wait: (key, ttl) => take(key, { lockTimeout: ttl }),
    // The lock goes to an object that refreshes it by itself.
    extend: ({ key, lock }) =>
      take(key, { identifier: lock.identifier, acquiredExternally: true, lockTimeout: 1500, refreshInterval: 300 }),
    held: ({ lock }) => lock.isAcquired,
    release: ({ lock }) => lock.release(),
  };
  if (kind.endsWith('Semaphore')) owner.answers = semaphoreAnswers;
  return owner;
});

// semaphoreAnswers shares out three permits.
async function semaphoreAnswers(step, other, key) {
  await mutexAnswers.call(this, step, other, key);
  const [name, ttl, size] = [`${key}-shared`, 10_000, kind === 'MultiSemaphore' ? 2 : 1];
  const first = await step(`acquire ${size} of 3`, () => this.acquire(name, ttl, 3, size));
  await step('acquire 1 of 3', () => other.acquire(name, ttl, 3, 1));
  await step(`acquire ${size} of 3`, () => other.acquire(name, ttl, 3, size));
  await step('acquire one too many', () => this.acquire(name, ttl, 3, 1));
  await step(`release ${size} of 3`, () => this.release(first));
  await step('acquire in its place', () => other.acquire(name, ttl, 3, size));
}
