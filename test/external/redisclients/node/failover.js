// Locks and releases with the multi-node Redis client that the first argument selects.
// See ../doc_test.go for the remaining arguments and the output.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { randomInt, randomUUID } = require('node:crypto');

const TTL = 30_000; // milliseconds
const SCRIPT = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end";

// The clients report connection problems as events, which end the process if they are unhandled.
const ignore = () => {};

const ioredis = (redis) => ({
  lock: (key, value) => redis.set(key, value, 'PX', TTL, 'NX'),
  release: (key, value) => redis.eval(SCRIPT, 1, key, value),
});

const nodeRedis = async (redis) => {
  await redis.on('error', ignore).connect();
  return {
    lock: (key, value) => redis.set(key, value, { condition: 'NX', expiration: { type: 'PX', value: TTL } }),
    release: (key, value) => redis.eval(SCRIPT, { keys: [key], arguments: [value] }),
  };
};

// Each gets a list of { host, port }.
const connect = {
  'ioredis-sentinel': (nodes) => ioredis(new (require('ioredis'))({ sentinels: nodes, name: 'mymaster' }).on('error', ignore)),
  'ioredis-cluster': (nodes) => ioredis(new (require('ioredis').Cluster)(nodes).on('error', ignore)),
  'node-redis-sentinel': (nodes) => nodeRedis(require('redis').createSentinel({ name: 'mymaster', sentinelRootNodes: nodes })),
  'node-redis-cluster': (nodes) => nodeRedis(require('redis').createCluster({ rootNodes: nodes.map((socket) => ({ socket })) })),
  'glide-cluster': async (nodes) => {
    const { GlideClusterClient, TimeUnit } = require('@valkey/valkey-glide');
    const client = await GlideClusterClient.createClient({ addresses: nodes });
    const expiry = { type: TimeUnit.Milliseconds, count: TTL };
    return {
      lock: (key, value) => client.set(key, value, { conditionalSet: 'onlyIfDoesNotExist', expiry }),
      release: (key, value) => client.customCommand(['EVAL', SCRIPT, '1', key, value]),
    };
  },
};

async function main([kind, nodes, prefix]) {
  const client = await connect[kind](nodes.split(',').map((node) => ({ host: node.split(':')[0], port: Number(node.split(':')[1]) })));
  for (;;) {
    const [key, value] = [`${prefix}-${randomInt(32)}`, randomUUID()];
    const times = [Date.now()];
    let answer = 'taken';
    try {
      const locked = await client.lock(key, value);
      times.push(Date.now());
      await sleep(5);
      times.push(Date.now());
      if (locked) answer = await client.release(key, value);
    } catch (error) {
      answer = `${error.constructor.name}: ${error.message}`.replaceAll('\n', ' ');
    }
    while (times.length < 4) times.push(Date.now());
    console.log(...times, key, answer);
    await sleep(15);
  }
}

main(process.argv.slice(2));
