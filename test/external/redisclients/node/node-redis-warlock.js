// node-redis-warlock 1.0.2 over node-redis 3, whose callback API it requires.
'use strict';

const { promisify } = require('node:util');
const Warlock = require('node-redis-warlock');
const { nodeRedis3 } = require('./connect');
const { run } = require('./contract');

run(nodeRedis3, (redis) => {
  const warlock = Warlock(redis);
  const unlock = promisify(warlock.unlock);
  const touch = promisify(warlock.touch);
  return {
    acquire: (key, ttl) =>
      new Promise((resolve, reject) => {
        warlock.lock(key, ttl, (error, unlock, id) => (error ? reject(error) : resolve(unlock && { key, id })));
      }),
    extend: async (lock, ttl) => (await touch(lock.key, lock.id, ttl)) && lock,
    release: async ({ key, id }) => {
      const released = await unlock(key, id);
      // It swallows the error.
      if (released === undefined) throw new Error('unlock had no answer');
      return released;
    },
  };
});
