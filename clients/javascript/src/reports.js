// A success that the cluster does not learn of makes its slot run again. So a run's result must
// outlive its grant, its session, and even its client.
'use strict';

const { now } = require('./clock.js');
const { timers, warn } = require('./runtime.js');

/** @import { ReportCommand, Result } from './protocol.js' */
/** @import { Session } from './session.js' */

/** How long a closing client waits for the functions that it has asked to stop, in ms. */
const STOP_TIMEOUT = 2000;

/** Delivers the results of a client's runs. */
class Reports {
  #newSession;
  /** @type {Set<Promise<unknown>>} */
  #pending = new Set();
  /**
   * One promise for each run that has no result yet.
   * @type {Set<Promise<void>>}
   */
  #running = new Set();

  /** @param {() => Session} newSession */
  constructor(newSession) {
    this.#newSession = newSession;
  }

  /**
   * Makes `settled` wait briefly for a run, and returns the function to call when it has a result.
   * @returns {() => void}
   */
  expect() {
    let onResult = () => {};
    /** @type {Promise<void>} */
    const running = new Promise(resolve => {
      onResult = resolve;
    });
    this.#running.add(running);
    return () => {
      this.#running.delete(running);
      onResult();
    };
  }

  /**
   * Makes `settled` wait for a delivery.
   * @param {Promise<void>} delivery
   */
  track(delivery) {
    this.#pending.add(delivery);
    return delivery.finally(() => this.#pending.delete(delivery));
  }

  /** A process usually exits after this, and a run without a result would remain `lost`. */
  async settled() {
    if (this.#running.size > 0) {
      await new Promise(resolve => {
        const timer = timers.setTimeout(resolve, STOP_TIMEOUT);
        Promise.all(this.#running)
          .then(resolve)
          .then(() => timers.clearTimeout(timer));
      });
    }
    await Promise.allSettled(this.#pending);
  }

  /**
   * Sends a result that no release has delivered, and warns unless a node confirms it in time.
   * @param {Session} session The one that held the grant.
   * @param {ReportCommand} command
   */
  async sendLate(session, command) {
    const result = await session.call(command);
    if (result === session.ended) {
      await this.#sendAlone(command);
      return;
    }
    warnIfUnconfirmed(command, result);
    if (result.status === 'unavailable') {
      // After a partition, the session's end is the first sign that a node is reachable again.
      session.send(command, ({ status }) => {
        if (status === 'lost') {
          this.track(this.#sendAlone(command));
        }
      });
    }
  }

  /**
   * Sends a result in a session of its own, because the client might be closed.
   * @param {ReportCommand} command
   */
  async #sendAlone(command) {
    const began = now();
    while (true) {
      const session = this.#newSession();
      const result = await session.call(command);
      await session.close('its report has ended');
      if (result.status !== 'lost' || now() - began > session.settings.timeout) {
        warnIfUnconfirmed(command, result);
        return;
      }
    }
  }
}

/**
 * @param {ReportCommand} command
 * @param {Result} result `not_held` means that the run has already been reported.
 */
function warnIfUnconfirmed({ name, end }, { status, error }) {
  if (status !== 'ok' && status !== 'not_held') {
    warn(
      `job ${JSON.stringify(name)} might run again, because its result "${end.result}" ` +
        `is not confirmed: ${error}`,
    );
  }
}

module.exports = { Reports };
