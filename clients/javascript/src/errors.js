'use strict';

const { printable } = require('./text.js');

/** The base class of every error that this package creates. */
class LockdError extends Error {
  name = 'LockdError';

  /**
   * What went wrong, for programs. Unlike the message, it is stable.
   * @readonly
   * @type {string}
   */
  code;

  /**
   * @param {string} message
   * @param {string} code
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code, options) {
    super(printable(message), options);
    this.code = code;
  }
}

/** The client was closed, or the event loop has ended. */
class ClosedError extends LockdError {
  name = 'ClosedError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'closed', options) {
    super(message, code, options);
  }
}

/** The wait would never end. Release the outer locks and start over. */
class DeadlockError extends LockdError {
  name = 'DeadlockError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'deadlock', options) {
    super(message, code, options);
  }
}

/**
 * The request is denied (`forbidden`), or every node has rejected the credentials
 * (`unauthenticated`) or failed TLS verification (`tls`).
 */
class ForbiddenError extends LockdError {
  name = 'ForbiddenError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'forbidden', options) {
    super(message, code, options);
  }
}

/**
 * A ticket no longer resumes its locks: a worker has freed them or detached them again, a later
 * stage has resumed them, the ticket was discarded, its max hold has expired, or an operator has
 * revoked it. Retrying will not help. It does not prove that the work was done, so check your own
 * records.
 */
class HoldEndedError extends LockdError {
  name = 'HoldEndedError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'hold_ended', options) {
    super(message, code, options);
  }
}

/**
 * An argument or the configuration is wrong (`invalid`), a job's schedule or clock is rejected
 * (`bad_tick`), or the nodes belong to another cluster (`wrong_cluster`). The call had no effect.
 */
class InvalidError extends LockdError {
  name = 'InvalidError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'invalid', options) {
    super(message, code, options);
  }
}

/**
 * The name is in use as another kind of lock (`kind_conflict`), or the grant's mode does not allow
 * the call (`mode_conflict`).
 */
class ConflictError extends InvalidError {
  name = 'ConflictError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'kind_conflict', options) {
    super(message, code, options);
  }
}

/**
 * The lease or the max hold has expired, or an operator has released the lock. Recent work might
 * have overlapped with the next holder's. The lock can also be an enclosing one: see `within`.
 * After an outage, the grant can become valid again: see Grant.
 */
class LockLostError extends LockdError {
  name = 'LockLostError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'lost', options) {
    super(message, code, options);
  }
}

/**
 * Another holder has the lock, and the acquire did not wait (`busy`) or timed out (`timeout`).
 *
 * Its properties say who was in the way. They are undefined if the client has no right to read the
 * lock, if the backend is Redis or etcd, or if the response had to be repeated.
 */
class NotAcquiredError extends LockdError {
  name = 'NotAcquiredError';

  /**
   * The lock's name. Of several, it is the first that was not available.
   * @type {string | undefined}
   */
  lock;

  /**
   * The other client's name for people, as in listings. It is not escaped, nor is `why`.
   * @type {string | undefined}
   */
  who;

  /**
   * The reason that a holder has given, or an empty string.
   * @type {string | undefined}
   */
  why;

  /**
   * Whether `who` is ahead in the queue rather than a holder.
   * @type {boolean | undefined}
   */
  queued;

  /**
   * When it got the lock, or began to wait.
   * @type {Date | undefined}
   */
  since;

  /**
   * The end of a hold that needs no renewal, such as a manual one.
   * @type {Date | undefined}
   */
  until;

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'busy', options) {
    super(message, code, options);
  }
}

/** You have already released or detached the grant. */
class NotHeldError extends LockdError {
  name = 'NotHeldError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'not_held', options) {
    super(message, code, options);
  }
}

/**
 * A job's slot has not succeeded, and this call cannot run it. Do not assume that another process
 * does the work. The message says why.
 */
class NotRunError extends LockdError {
  name = 'NotRunError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'not_run', options) {
    super(message, code, options);
  }
}

/**
 * No node responded in time, so the outcome is unknown: the lock might be free. The message has
 * each node's error.
 */
class UnavailableError extends LockdError {
  name = 'UnavailableError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'unavailable', options) {
    super(message, code, options);
  }
}

/** No endpoint serves the request (`unsupported`), or an upgrade is not finalized (`level`). */
class UnsupportedError extends LockdError {
  name = 'UnsupportedError';

  /**
   * @param {string} message
   * @param {string} [code]
   * @param {{ cause?: unknown }} [options]
   */
  constructor(message, code = 'unsupported', options) {
    super(message, code, options);
  }
}

module.exports = {
  LockdError,
  ClosedError,
  ConflictError,
  DeadlockError,
  ForbiddenError,
  HoldEndedError,
  InvalidError,
  LockLostError,
  NotAcquiredError,
  NotHeldError,
  NotRunError,
  UnavailableError,
  UnsupportedError,
};

// A bundler can load this package several times, although the program has one client. So
// `instanceof` compares registered symbols. An application's subclass keeps the ordinary test.
for (const [name, ErrorClass] of Object.entries(module.exports)) {
  const brand = Symbol.for(`lockd.${name}`);
  Reflect.defineProperty(ErrorClass.prototype, brand, { value: true });
  Reflect.defineProperty(ErrorClass, Symbol.hasInstance, {
    /**
     * @this {Function}
     * @param {any} error
     */
    value(error) {
      return this === ErrorClass ? error?.[brand] === true : this.prototype.isPrototypeOf(error);
    },
  });
}
