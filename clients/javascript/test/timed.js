// node:test with a timeout for each test, so that a hang names its test and the others still run.
import untimed from 'node:test';
import './isolate.js';

/** It outlasts the PATIENCE of world.js, whose failures say more. */
const TIMEOUT = 150_000;

/**
 * Takes a name, optional options and a function, like the `test` of node:test. TEST_SIZED_ONLY
 * omits all tests but those that TEST_SHORT skips or scales down.
 */
export default function test(name, ...rest) {
  const run = rest.pop();
  const { isSized, ...options } = rest[0] ?? {};
  if (isSized || !process.env.TEST_SIZED_ONLY) {
    untimed(name, { timeout: TIMEOUT, ...options }, run);
  }
}
