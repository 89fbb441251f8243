// A snapshot of a process copies its random number generator, so these mix in the clock.
import { createHash, randomBytes, randomInt } from 'node:crypto';

/** Returns a session's secret. */
export function newSecret() {
  return createHash('sha256').update(randomBytes(32)).update(`${process.hrtime.bigint()} ${Date.now()}`).digest('hex');
}

/** Returns the salt that distinguishes an acquire from the same one by a copy of this process. */
export function newSalt() {
  const [, nanoseconds] = process.hrtime();
  return randomInt(2 ** 31) ^ nanoseconds;
}
