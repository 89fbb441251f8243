// What a job's history shows about an exception.
'use strict';

const { LIMITS } = require('./protocol.js');

/** It also ends a cycle of causes. */
const CAUSES_MAX = 5;

/**
 * Returns the stacks of an exception and its causes. Other clients can read them, so the error's
 * other properties are left out: an HTTP library puts its credentials there.
 * @param {any} error Anything that was thrown.
 */
function outputOf(error) {
  const parts = [];
  try {
    do {
      parts.push(String(error?.stack ?? error?.message ?? error));
      error = error?.cause;
    } while (error !== undefined && parts.length <= CAUSES_MAX);
  } catch {
    parts.push('a value that cannot be converted to a string');
  }
  // A node would keep the end, but a stack begins with its message.
  const bytes = Buffer.from(parts.join('\nCaused by: '));
  let size = LIMITS.outputSize;
  while (isContinuation(bytes[size])) {
    size--;
  }
  return bytes.toString('utf8', 0, size);
}

/** Reports whether a byte of UTF-8 is within a character. */
function isContinuation(byte = 0) {
  return (byte & 0xc0) === 0x80;
}

module.exports = { outputOf };
