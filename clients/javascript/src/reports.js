// A success that the cluster does not learn of makes its slot run again. So a run's result must
// outlive its grant, its session, and even its client.
'use strict';

const { now } = require('./clock.js');
const { warn } = require('./runtime.js');
const { quote } = require('./text.js');

/** @import { ReportCommand, Result } from './protocol.js' */
/** @import { Session } from './session.js' */

/** Delivers the results of a client's runs. */
class Reports {
  #newSession;
  /** @type {Set<Promise<unknown>>} */
  #pending = new Set();

  /** @param {() => Session} newSession */
  constructor(newSession) {
    this.#newSession = newSession;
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
      `job ${quote(name)} might run again, because its result "${end.result}" ` +
        `is not confirmed: ${error}`,
    );
  }
}

module.exports = { Reports };
