// Values that differ between copies of a process. A snapshot of a virtual machine also copies the
// random number generator, so they mix in the clock.
'use strict';

const { crypto } = require('./runtime.js');

/** Returns a session's secret. */
function newSecret() {
  return crypto
    .createHash('sha256')
    .update(crypto.randomBytes(32))
    .update(`${process.hrtime.bigint()} ${Date.now()}`)
    .digest('hex');
}

/** Returns the salt that distinguishes an acquire from the same one by a copy of this process. */
function newSalt() {
  const nanoseconds = process.hrtime()[1];
  return crypto.randomInt(2 ** 31) ^ nanoseconds; // randomInt draws from a pool
}

module.exports = { newSalt, newSecret };
