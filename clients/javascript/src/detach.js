// A detach ends in one of three ways. After a success the grant has ended, and the caller has the
// ticket. After a refusal nothing has changed. Otherwise the client withdraws the detach and
// releases the grant, which covers both outcomes.
'use strict';

const { now } = require('./clock.js');
const { InvalidError } = require('./errors.js');
const { LIMITS } = require('./protocol.js');
const { DETACHED, GONE, errorOf, lost, namesOf } = require('./results.js');
const { newTicket } = require('./ticket.js');
const { validateDuration, validateOptions, validateSignal } = require('./validate.js');

/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */
/** @import { Session } from './session.js' */

/**
 * @typedef {object} DetachOptions
 * @property {number} maxHold For how many milliseconds the lock stays taken if no worker finishes.
 *   Allow for the time in the queue, and for every retry.
 * @property {number} [timeout] How long to wait for the response, in milliseconds. The default is
 *   the client's timeout.
 * @property {AbortSignal} [signal] Makes the call reject with its reason, within about 50 ms. If
 *   the request was already sent, its outcome is unknown, as after UnavailableError.
 */

const OPTIONS = ['maxHold', 'timeout', 'signal'];

const GIVEN_UP = lost('the outcome of its detach is unknown, so the client has given it up');

/** One call of `grant.detach`. */
class Detachment {
  #session;
  #hold;
  #maxHold;
  #timeout;
  #signal;

  /**
   * @param {Session} session
   * @param {Hold} hold
   * @param {DetachOptions} options
   */
  constructor(session, hold, options) {
    const { maxHold, timeout, signal } = validateOptions(options, OPTIONS);
    this.#session = session;
    this.#hold = hold;
    this.#maxHold = validateDuration('maxHold', maxHold, 1, LIMITS.hold);
    this.#timeout = timeout === undefined ? undefined : validateDuration('timeout', timeout, 1);
    this.#signal = validateSignal(signal);
  }

  /** Resolves to the ticket. The hold must be valid. */
  async run() {
    const hold = this.#hold;
    const obstacle = obstacleOf(hold);
    if (obstacle) {
      throw new InvalidError(`cannot detach ${namesOf(hold.locks)}: ${obstacle}`);
    }
    if (this.#signal?.aborted) {
      throw this.#signal.reason;
    }
    const { key, ticket } = newTicket(hold.locks[0].name);
    /** @type {PromiseWithResolvers<void>} */
    const { promise, resolve } = Promise.withResolvers();
    hold.detaching = promise;
    const result = await this.#call(key);
    hold.detaching = undefined;
    resolve();
    if (result.status !== 'ok') {
      throw this.#fail(result);
    }
    hold.holds.end(hold, DETACHED);
    hold.failure = DETACHED; // the response outdates an interruption: the cluster had the grant
    return ticket;
  }

  /** @param {string} key */
  #call(key) {
    const { id: grant, locks } = this.#hold;
    const end = now() + (this.#timeout ?? Infinity); // a busy cluster prolongs a grace
    return this.#session.call(
      { op: 'detach', grant, name: locks[0].name, hold_key: key, max_hold_ms: this.#maxHold },
      { grace: this.#timeout, isCanceled: () => this.#signal?.aborted || now() >= end },
    );
  }

  /**
   * Ends the hold unless it is certainly unchanged, and returns what to throw.
   * @param {Result} result
   */
  #fail(result) {
    const hold = this.#hold;
    if (result.isWithdrawn) {
      // fault:javascript-unknown-detach-keeps-grant hold.holds.drop(hold, GIVEN_UP) -> void 0
      hold.holds.drop(hold, GIVEN_UP);
    } else if (result.status === 'not_held') {
      hold.holds.end(hold, GONE);
      return errorOf(GONE);
    }
    if (this.#signal?.aborted) {
      return this.#signal.reason;
    }
    const problem = `cannot detach ${namesOf(hold.locks)}: ${result.error}`;
    if (!result.isWithdrawn) {
      return errorOf({ ...result, error: problem });
    }
    const status = ['closed', 'lost'].includes(result.status) ? result.status : 'unavailable';
    const error = `${problem}; the outcome is unknown, so the client has given the lock up`;
    return errorOf({ ...result, status, error });
  }
}

/**
 * Returns why a hold cannot be detached, and what to change.
 * @param {Hold} hold
 */
function obstacleOf({ locks, isRun, candidacy, leavesTrace }) {
  if (isRun || candidacy) {
    const what = isRun ? "a job's run" : 'leadership';
    return `${what} cannot pass to another process: use client.lock`;
  }
  if (locks.length > 1 || locks[0].mode) {
    return 'only one exclusive lock can be detached: use client.lock';
  }
  return leavesTrace ? 'acquire it without minHold' : undefined;
}

module.exports = { Detachment };
