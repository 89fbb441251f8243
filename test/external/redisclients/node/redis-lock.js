// redis-lock 1.0.0 over node-redis 4, which it requires.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { createClient } = require('redis-4');
const redisLock = require('redis-lock');
const { nodeRedis } = require('./connect');
const { run } = require('./contract');

run(nodeRedis(createClient), (redis) => {
  const lock = redisLock(redis);
  return {
    // It retries forever and cannot be canceled, so a late grant is released.
    // A reply can take as long as an election.
    acquire: async (key, ttl) => {
      const wanted = lock(key, ttl);
      const done = await Promise.race([wanted, sleep(10_000)]);
      if (!done) wanted.then((late) => late());
      return done;
    },
    wait: lock,
    release: (done) => done(),
    answers,
  };
});

async function answers(step, other, key) {
  const done = await step('acquire', () => this.wait(key, 10_000));
  const wanted = other.wait(key, 10_000);
  await step('acquire by another', () => Promise.race([wanted, sleep(500, 'still waiting')]));
  await step('release', done);
  const next = await step('acquire by who waited', () => Promise.race([wanted, sleep(5000, 'still waiting')]));
  await step('release', next);
  await step('release again', next);

  const lost = await step('acquire for a short time', () => this.wait(key, 500));
  const last = await step('acquire by another after the loss', () => other.wait(key, 10_000));
  await step('release by who lost it', lost);
  await step('release by another', last);
}
