// node-redisson 1.0.4, which connects with ioredis by itself.
'use strict';

const { Redisson } = require('node-redisson');
const mutexAnswers = require('./answers');
const { address } = require('./connect');
const { run } = require('./contract');

run(address, (options) => {
  const redisson = new Redisson({ redis: { options } });
  return {
    acquire: async (key, ttl) => {
      const lock = redisson.getLock(key);
      return (await lock.tryLock(0, ttl)) && lock;
    },
    wait: async (key, ttl) => {
      const lock = redisson.getLock(key);
      await lock.lock(ttl);
      return lock;
    },
    held: (lock) => lock.isLocked(),
    release: (lock) => lock.unlock(),
    answers,
  };
});

// answers also covers reentrancy: the lock is free after as many releases as acquires.
async function answers(step, other, key) {
  await mutexAnswers.call(this, step, other, key);
  const lock = await step('acquire', () => this.acquire(`${key}-again`, 10_000));
  await step('acquire once more', () => lock.tryLock(0, 10_000));
  await step('release once', () => lock.unlock());
  await step('acquire by another', () => other.acquire(`${key}-again`, 10_000));
  await step('release twice', () => lock.unlock());
  await step('acquire by another', () => other.acquire(`${key}-again`, 10_000));
}
