// What this package takes from Node.js, Bun or Deno.
'use strict';

const { printable } = require('./text.js');

// A bundle in ES module format has no `require`, so prefer getBuiltinModule.
const childProcess =
  process.getBuiltinModule?.('node:child_process') ?? require('node:child_process');
const crypto = process.getBuiltinModule?.('node:crypto') ?? require('node:crypto');
const dns = process.getBuiltinModule?.('node:dns') ?? require('node:dns');
const fs = process.getBuiltinModule?.('node:fs') ?? require('node:fs');
const net = process.getBuiltinModule?.('node:net') ?? require('node:net');
const os = process.getBuiltinModule?.('node:os') ?? require('node:os');
const path = process.getBuiltinModule?.('node:path') ?? require('node:path');
const perfHooks = process.getBuiltinModule?.('node:perf_hooks') ?? require('node:perf_hooks');
const nodeTimers = process.getBuiltinModule?.('node:timers') ?? require('node:timers');
const tls = process.getBuiltinModule?.('node:tls') ?? require('node:tls');

// Test frameworks replace the global clock and timers. A lease must keep following real time.
const { performance } = perfHooks;
const timers = {
  setImmediate: nodeTimers.setImmediate,
  setInterval: nodeTimers.setInterval,
  clearInterval: nodeTimers.clearInterval,
  setTimeout: nodeTimers.setTimeout,
  clearTimeout: nodeTimers.clearTimeout,
};

const WARNING = 'LockdWarning';

/** A timer with a longer delay fires immediately. */
const TIMER_MAX = 2 ** 31 - 1;

// @ts-expect-error: Node.js defines this symbol from 20.4, but not in Jest's sandbox.
Symbol.asyncDispose ??= Symbol.for('nodejs.asyncDispose');

/**
 * Reports a problem that no call can reject with.
 * @param {string} message
 */
function warn(message) {
  process.emitWarning(printable(message), WARNING);
}

/**
 * Is `warn` for a listener of the event `exit`, after which Node.js would emit no warning.
 * @param {string} message
 */
function warnAtExit(message) {
  process.emit('warning', Object.assign(new Error(printable(message)), { name: WARNING }));
}

/**
 * Returns the message of anything that was thrown. `instanceof Error` would be false for the
 * errors of Node.js itself in Jest's sandbox.
 * @param {any} error
 * @returns {string}
 */
function messageOf(error) {
  return error?.message || error?.code || String(error);
}

/**
 * Reports whether the runtime's permission model caused the error.
 * @param {any} error
 */
function isDenied(error) {
  return error?.code === 'ERR_ACCESS_DENIED' || error?.name === 'NotCapable';
}

/**
 * Describes why a file could not be read, with the flag to pass if a permission is missing.
 * @param {string} file
 * @param {unknown} error
 */
function describeReadError(file, error) {
  if (!isDenied(error)) {
    return messageOf(error);
  }
  const flag = process.versions.deno ? '--allow-read' : '--allow-fs-read';
  return `the permission model denies reading it: pass ${flag}=${path.resolve(file)}`;
}

module.exports = {
  TIMER_MAX,
  childProcess,
  crypto,
  dns,
  fs,
  net,
  os,
  path,
  performance,
  timers,
  tls,
  describeReadError,
  isDenied,
  messageOf,
  warn,
  warnAtExit,
};
