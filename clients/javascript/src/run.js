'use strict';

const { now } = require('./clock.js');
const { ClosedError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { outputOf } = require('./output.js');

/** @import { RunEnd } from './protocol.js' */
/** @import { Reports } from './reports.js' */

/** One execution of a job, from its grant until its result is reported. */
class Run {
  /** @readonly */
  grant;

  #name;
  #reports;
  #began = now();

  /**
   * @param {string} name The job's.
   * @param {Grant} grant
   * @param {Reports} reports
   */
  constructor(name, grant, reports) {
    this.grant = grant;
    this.#name = name;
    this.#reports = reports;
  }

  /**
   * Records the result, and releases the lock. It rejects if the grant had ended, like `lock.run`.
   * @param {RunEnd['result']} result
   * @param {{ cause: unknown }} [failure] Carries the exception, if any.
   */
  finish(result, failure) {
    const details = failure && { code: 1, output: outputOf(failure.cause) };
    const end = { result, ...details, took_ms: Math.round(now() - this.#began) };
    return this.#reports.track(this.#deliver(end, failure));
  }

  /**
   * Finishes a run whose function has thrown.
   * @param {any} cause
   * @param {AbortSignal} [stop] The application's request to stop.
   */
  fail(cause, stop) {
    const status = Grant.endOf(this.grant)?.status;
    if (status === 'lost') {
      return this.finish('interrupted', { cause });
    }
    // The functions of Node.js wrap a signal's reason in an AbortError.
    const isStopped = [cause, cause?.cause].some(
      error =>
        (stop?.aborted && error === stop.reason) ||
        (status === 'closed' && error instanceof ClosedError),
    );
    return this.finish(isStopped ? 'stopped' : 'failed', { cause });
  }

  /**
   * @param {RunEnd} end
   * @param {{ cause: unknown }} [failure]
   */
  async #deliver(end, failure) {
    const { session, hold } = Grant.stateOf(this.grant);
    hold.runEnd = end;
    try {
      await Grant.releaseAfterWork(this.grant, failure);
    } finally {
      if (!hold.isReported) {
        const [token] = hold.tokens;
        await this.#reports.sendLate(session, {
          op: 'report',
          name: this.#name,
          token,
          secret: session.secret,
          end,
        });
      }
    }
  }
}

module.exports = { Run };
