// redlock-universal 0.8.5 over ioredis or node-redis 5, which is the first argument.
'use strict';

const { createClient } = require('redis');
const { createLock, IoredisAdapter, LockManager, NodeRedisAdapter } = require('redlock-universal');
const { ioredis, nodeRedis } = require('./connect');
const { run } = require('./contract');

const [connect, Adapter] = {
  ioredis: [ioredis, IoredisAdapter],
  'node-redis': [nodeRedis(createClient), NodeRedisAdapter],
}[process.argv.splice(2, 1)];

run(connect, (redis) => {
  const adapter = new Adapter(redis);
  const manager = new LockManager({ nodes: [adapter] });
  const take = async (key, ttl, options) => {
    const lock = createLock({ adapter, key, ttl, ...options });
    return { lock, handle: await lock.acquire() };
  };
  return {
    acquire: (key, ttl) => take(key, ttl, { retryAttempts: 0 }),
    several: (keys, ttl) => manager.acquireBatch(keys, { ttl, retryAttempts: 0 }),
    wait: (key, ttl) => take(key, ttl, { retryAttempts: 50 }),
    held: ({ lock, handle }) => lock.isLocked(handle.key),
    extend: async (held, ttl) => (await held.lock.extend(held.handle, ttl)) && held,
    release: (held) => (held.lock ? held.lock.release(held.handle) : manager.releaseBatch(held)),
    refusal: (error) => /is already held$/.test(error.cause?.message),
  };
});
