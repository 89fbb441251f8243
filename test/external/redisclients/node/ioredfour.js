// ioredfour 1.4.3 over ioredis.
'use strict';

const Lock = require('ioredfour');
const { ioredis } = require('./connect');
const { run } = require('./contract');

run(ioredis, (redis) => {
  const locks = new Lock({ redis, namespace: 'ioredfour' });
  const successful = async (wanted) => {
    const lock = await wanted;
    return lock.success && lock;
  };
  return {
    acquire: (key, ttl) => successful(locks.acquireLock(key, ttl)),
    wait: (key, ttl) => successful(locks.waitAcquireLock(key, ttl, 10_000)),
    extend: (lock, ttl) => successful(locks.extendLock(lock, ttl)),
    token: (lock) => lock.index,
    release: async (lock) => (await locks.releaseLock(lock)).result,
  };
});
