// Inside the package, failures are values: an Error costs a stack trace, and belongs to one caller.
'use strict';

const errors = require('./errors.js');
const { isDenied, messageOf } = require('./runtime.js');
const { quote } = require('./text.js');

/** @import { LockSpec, Result } from './protocol.js' */

const ERROR_CLASSES = new Map([
  ['bad_tick', errors.InvalidError],
  ['busy', errors.NotAcquiredError],
  ['closed', errors.ClosedError],
  ['deadlock', errors.DeadlockError],
  ['forbidden', errors.ForbiddenError],
  ['hold_ended', errors.HoldEndedError],
  ['invalid', errors.InvalidError],
  ['kind_conflict', errors.ConflictError],
  ['level', errors.UnsupportedError],
  ['lost', errors.LockLostError],
  ['mode_conflict', errors.ConflictError],
  ['not_held', errors.NotHeldError],
  ['timeout', errors.NotAcquiredError],
  ['tls', errors.ForbiddenError],
  ['unauthenticated', errors.ForbiddenError],
  ['unavailable', errors.UnavailableError],
  ['unsupported', errors.UnsupportedError],
  ['wrong_cluster', errors.InvalidError],
]);

const REFUSALS = ['busy', 'timeout', 'not_due', 'bad_tick'];

/** @type {Result} */
const RELEASED = { status: 'not_held', error: 'the lock was released' };

/** @type {Result} */
const DETACHED = { status: 'not_held', error: 'the lock was detached' };

const GONE = lost('the cluster no longer has the grant');

/** The session's local lease ran out. It is the only loss after which a grant can be revived. */
const INTERRUPTED = lost('the session was not renewed in time');

/**
 * Returns the result that says why a lock was lost.
 * @param {string} why
 * @returns {Result}
 */
function lost(why) {
  return { status: 'lost', error: `the lock was lost: ${why}` };
}

/**
 * Returns the failure of a lookup or a socket, which is temporary unless a permission is missing.
 * @param {unknown} cause
 * @returns {Result}
 */
function networkFailure(cause) {
  if (isDenied(cause)) {
    const error = 'the permission model denies the connection: pass --allow-net';
    return { status: 'invalid', error, cause };
  }
  return { status: 'retry', error: messageOf(cause), cause };
}

/**
 * Reports whether a result is a node's, and not a local failure.
 * @param {Result} result
 */
function isFromNode(result) {
  return result.id !== undefined;
}

/**
 * Reports whether an acquire certainly failed: another holder has the lock, or it is a job's tick
 * that is not due or was rejected.
 * @param {Result} result
 */
function isRefusal(result) {
  return REFUSALS.includes(result.status);
}

/**
 * Returns a new error for a failed result.
 * @param {Result} result
 * @param {{ cause?: unknown }} [options] Replaces the result's own cause.
 * @returns {errors.LockdError}
 */
function errorOf({ status, error = status, cause }, options = cause ? { cause } : undefined) {
  const ErrorClass = ERROR_CLASSES.get(status) ?? errors.LockdError;
  return new ErrorClass(error, status, options);
}

/**
 * Lists locks for a message.
 * @param {readonly LockSpec[]} locks
 */
function namesOf(locks) {
  return locks.map(({ name }) => quote(name)).join(', ');
}

module.exports = {
  DETACHED,
  GONE,
  INTERRUPTED,
  RELEASED,
  errorOf,
  isFromNode,
  isRefusal,
  lost,
  namesOf,
  networkFailure,
};
