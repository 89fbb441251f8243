// node:test with a timeout for each test, so that a hang names its test and the others still run.
import untimed from 'node:test';

/** It outlasts the PATIENCE of world.js, whose failures say more. */
const TIMEOUT = 150_000;

/** Takes a name, optional options and a function, like the `test` of node:test. */
export default function test(name, ...rest) {
  const run = rest.pop();
  return untimed(name, { timeout: TIMEOUT, ...rest[0] }, run);
}
