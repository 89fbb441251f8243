// Requests in flight execute in any order, so an earlier value could replace a later one.
'use strict';

const { isFromNode } = require('./results.js');
const { TIMER_MAX, timers } = require('./runtime.js');

/** @import { Hold } from './hold.js' */
/** @import { Command, Result, StoreCommand } from './protocol.js' */
/** @import { Request } from './requests.js' */
/** @import { Session } from './session.js' */

/** Sends a grant's stores one at a time, in the order of the calls. */
class StoreQueue {
  #session;
  #hold;
  /**
   * Resolves once copies of earlier stores can no longer execute.
   * @type {Promise<unknown>}
   */
  #idle = Promise.resolve();

  /**
   * @param {Session} session
   * @param {Hold} hold
   */
  constructor(session, hold) {
    this.#session = session;
    this.#hold = hold;
  }

  /**
   * Resolves to the store's result, or to a failure after the client's timeout. The store then
   * continues, and later ones keep waiting for it.
   * @param {StoreCommand} command
   * @returns {Promise<Result>}
   */
  add(command) {
    const stored = this.#idle.then(() => this.#store(command));
    this.#idle = stored;
    return new Promise(resolve => {
      const timeout = Math.min(this.#session.settings.timeout, TIMER_MAX);
      const timer = timers.setTimeout(() => resolve(this.#session.unavailable()), timeout);
      stored.then(result => {
        timers.clearTimeout(timer);
        resolve(result);
      });
    });
  }

  /**
   * @param {StoreCommand} command
   * @returns {Promise<Result>}
   */
  async #store(command) {
    const ended = this.#session.holds.check(this.#hold);
    if (ended) {
      return ended;
    }
    const { result, request } = await this.#send(command);
    const isRejected = isFromNode(result) && result.status !== 'ok' && result.status !== 'not_held';
    if (!isRejected || request.attempts === 1) {
      return result;
    }
    // One node has rejected the store, but another might still have a copy.
    await this.#send({ op: 'abandon', target: request.id });
    return { ...result, error: `${result.error}; an earlier attempt might have stored the value` };
  }

  /**
   * @param {Command} command
   * @returns {Promise<{ result: Result, request: Request }>}
   */
  #send(command) {
    return new Promise(resolve => {
      this.#session.send(command, (result, request) => resolve({ result, request }));
    });
  }
}

module.exports = { StoreQueue };
