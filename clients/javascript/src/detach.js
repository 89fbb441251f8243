// A detach ends in one of three ways. After a success the grant has ended, and the caller has the
// ticket. After a refusal nothing has changed. Otherwise the client withdraws the detach and
// releases the grant, which covers both outcomes. If the session ends before that, the client
// finishes the new ticket.
'use strict';

const { now } = require('./clock.js');
const { InvalidError } = require('./errors.js');
const { LIMITS } = require('./protocol.js');
const { DETACHED, GONE, errorOf, isFromNode, lost, namesOf } = require('./results.js');
const { warn } = require('./runtime.js');
const { Ticket } = require('./ticket.js');
const { validateDuration, validateOptions, validateSignal } = require('./validate.js');

/** @import { Finishes } from './finish.js' */
/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */
/** @import { Session } from './session.js' */

/**
 * @typedef {object} DetachOptions
 * @property {number} maxHold For how many milliseconds the locks stay held if no worker finishes.
 *   Allow for the time in the queue, and for every retry.
 * @property {number} [timeout] How long to wait for the response, in milliseconds. The default is
 *   the client's timeout.
 * @property {AbortSignal} [signal] Makes the call reject with its reason, within about 50 ms. If
 *   the request was already sent, its outcome is unknown, as after UnavailableError. Neither it nor
 *   `timeout` applies to the function of `handOff`.
 */

const OPTIONS = ['maxHold', 'timeout', 'signal'];

const GIVEN_UP = lost('the outcome of its detach is unknown, so the client has given it up');

/** One call of `grant.detach` or `grant.handOff`. The hold must be valid. */
class Detachment {
  #session;
  #hold;
  #finishes;
  #maxHold;
  #timeout;
  #signal;

  /**
   * @param {Session} session
   * @param {Hold} hold
   * @param {Finishes} finishes
   * @param {DetachOptions} options
   */
  constructor(session, hold, finishes, options) {
    const { maxHold, timeout, signal } = validateOptions(options, OPTIONS);
    this.#session = session;
    this.#hold = hold;
    this.#finishes = finishes;
    this.#maxHold = validateDuration('maxHold', maxHold, 1, LIMITS.hold);
    this.#timeout = timeout === undefined ? undefined : validateDuration('timeout', timeout, 1);
    this.#signal = validateSignal(signal);
  }

  /** Resolves to a ticket with a new key. */
  async detach() {
    const ticket = Ticket.create(this.#hold.locks);
    await this.#park(ticket, { hasNewKey: true });
    return ticket.format();
  }

  /**
   * Settles like `enqueue`.
   * @template Value
   * @param {(ticket: string) => Value} enqueue
   * @returns {Promise<Awaited<Value>>}
   */
  async handOff(enqueue) {
    const { locks, ticket: earlier } = this.#hold;
    // fault:javascript-handoff-ends-earlier-ticket earlier?.next() -> undefined
    const ticket = earlier?.next() ?? Ticket.create(locks);
    // fault:javascript-unknown-handoff-frees !earlier -> true
    const response = await this.#park(ticket, { hasNewKey: !earlier });
    // fault:javascript-failed-stage-frees response.keeps_ticket -> false
    const keepsTicket = response.keeps_ticket;
    try {
      return await enqueue(ticket.format());
    } catch (error) {
      // fault:javascript-failed-enqueue-keeps-lock !keepsTicket -> false
      if (!keepsTicket) {
        await this.#takeBack(ticket);
      }
      throw error;
    }
  }

  /** @param {Ticket} ticket One that no worker will get. */
  async #takeBack(ticket) {
    const finish = this.#finishes.start(ticket);
    const { error } = await this.#finishes.wait(finish, this.#session.settings.ttl);
    if (finish.state !== 'ended') {
      warn(
        `the discard of ${namesOf(ticket.locks)} after a failed handoff is not confirmed, and ` +
          `continues in the background: ${error}`,
      );
    }
  }

  /**
   * Ends the hold, and resolves to the response.
   * @param {Ticket} ticket
   * @param {{ hasNewKey: boolean }} options
   */
  async #park(ticket, { hasNewKey }) {
    const hold = this.#hold;
    const obstacle = obstacleOf(hold);
    if (obstacle) {
      throw new InvalidError(`cannot detach ${namesOf(hold.locks)}: ${obstacle}`);
    }
    if (this.#signal?.aborted) {
      throw this.#signal.reason;
    }
    /** @type {PromiseWithResolvers<void>} */
    const { promise, resolve } = Promise.withResolvers();
    hold.detaching = promise;
    const result = await this.#call(ticket, hasNewKey);
    hold.detaching = undefined;
    resolve();
    if (result.status !== 'ok') {
      throw this.#fail(result);
    }
    hold.holds.end(hold, DETACHED);
    hold.failure = DETACHED; // the response outdates an interruption: the cluster had the grant
    return result;
  }

  /**
   * @param {Ticket} ticket
   * @param {boolean} hasNewKey Otherwise a finish would end the earlier ticket too.
   */
  #call(ticket, hasNewKey) {
    const end = now() + (this.#timeout ?? Infinity); // a busy cluster prolongs a grace
    return this.#session.call(
      { op: 'detach', grant: this.#hold.id, ...ticket.fields(), max_hold_ms: this.#maxHold },
      {
        grace: this.#timeout,
        isCanceled: () => this.#signal?.aborted || now() >= end,
        onEnd: abandon => {
          // fault:javascript-detach-outlives-session hasNewKey -> false
          if (hasNewKey && !isFromNode(abandon)) {
            this.#finishes.start(ticket);
          }
        },
      },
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
function obstacleOf({ isRun, candidacy, leavesTrace }) {
  if (isRun || candidacy) {
    const what = isRun ? "a job's run" : 'leadership';
    return `${what} cannot pass to another process: use client.lock`;
  }
  return leavesTrace ? 'acquire it without minHold' : undefined;
}

module.exports = { Detachment };
