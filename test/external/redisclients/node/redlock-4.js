// redlock 4.2.0 over ioredis.
'use strict';

const Redlock = require('redlock-4');
const { ioredis } = require('./connect');
const { run } = require('./contract');

run(ioredis, (redis, report) => {
  const patient = new Redlock([redis]);
  const once = new Redlock([redis], { retryCount: 0 });
  for (const redlock of [patient, once]) redlock.on('clientError', report);
  return {
    acquire: (key, ttl) => once.lock(key, ttl),
    several: (keys, ttl) => once.lock(keys, ttl),
    wait: (key, ttl) => patient.lock(key, ttl),
    extend: (lock, ttl) => lock.extend(ttl),
    release: (lock) => lock.unlock(),
    refusal: (error) => error instanceof Redlock.LockError, // other errors arrive as clientError
  };
});
