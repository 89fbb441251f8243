// simple-redis-mutex 3.0.0 over node-redis 5.
'use strict';

const { createClient } = require('redis');
const { lock, tryLock } = require('simple-redis-mutex');
const { nodeRedis } = require('./connect');
const { run } = require('./contract');

run(nodeRedis(createClient), (redis, report) => {
  // lock() swallows a failed attempt's error and retries later.
  process.on('unhandledRejection', report);
  return {
    acquire: async (key, ttl) => {
      const [held, release] = await tryLock(redis, key, { timeout: ttl });
      return held && release;
    },
    wait: (key, ttl) => lock(redis, key, { timeout: ttl }),
    extend: async (release) => {
      await release.refreshTimeout();
      return release;
    },
    token: (release) => release.fencingToken,
    release: (release) => release(),
  };
});
