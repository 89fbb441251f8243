// redlock 5.0.0-beta.2, and @sesamecare-oss/redlock 1.4.0, which was forked from
// it, over ioredis. The name of the package comes before the other arguments.
'use strict';

const [name] = process.argv.splice(2, 1);
const { default: Default, Redlock = Default, ExecutionError, ResourceLockedError } = require(name);
const { ioredis } = require('./connect');
const { run } = require('./contract');

run(ioredis, (redis, report) => {
  const patient = new Redlock([redis]);
  const once = new Redlock([redis], { retryCount: 0 });
  for (const redlock of [patient, once]) {
    redlock.on('error', (error) => error instanceof ResourceLockedError || report(error));
  }
  return {
    acquire: (key, ttl) => once.acquire([key], ttl),
    several: (keys, ttl) => once.acquire(keys, ttl),
    wait: (key, ttl) => patient.acquire([key], ttl),
    extend: (lock, ttl) => lock.extend(ttl),
    release: (lock) => lock.release(),
    refusal: (error) => error instanceof ExecutionError, // other errors arrive as events
  };
});
