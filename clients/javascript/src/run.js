'use strict';

const { now } = require('./clock.js');
const { ClosedError, NotRunError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { outputOf } = require('./output.js');
const { afterPatience } = require('./patience.js');
const { errorOf } = require('./results.js');
const { messageOf, warn } = require('./runtime.js');
const { quote } = require('./text.js');

/** @import { JobSpec, RunEnd } from './protocol.js' */
/** @import { Reports } from './reports.js' */

/** One execution of a job, from its grant until its result is reported. */
class Run {
  /** @readonly */
  grant;

  #spec;
  #reports;
  #isEnclosed;
  #began = now();

  /**
   * @param {JobSpec} spec
   * @param {Grant} grant
   * @param {Reports} reports
   * @param {boolean} isEnclosed Whether other work awaits the run.
   */
  constructor(spec, grant, reports, isEnclosed) {
    this.grant = grant;
    this.#spec = spec;
    this.#reports = reports;
    this.#isEnclosed = isEnclosed;
  }

  /**
   * Whether the slot's window has ended, on the clock that chose the slot. The cluster cannot tell,
   * because machine time stops during an outage. Read it immediately before the work.
   */
  get isTooLate() {
    const { tick } = Grant.stateOf(this.grant).hold;
    return tick !== undefined && !this.#spec.force && Date.now() > tick.deadline_ms;
  }

  /**
   * Finishes a run that is too late.
   * @returns {Promise<never>}
   */
  async rejectAsLate() {
    const problem = "the lock arrived after the slot's window had ended";
    const cause = new NotRunError(describe(this.#spec.name, problem));
    await this.finish('not_started', { cause });
    throw cause;
  }

  /**
   * Records the result, and releases the lock. It rejects if the grant had ended, like `lock.run`.
   * @param {RunEnd['result']} result
   * @param {{ cause: unknown }} [failure] Carries the exception, if any.
   */
  finish(result, failure) {
    const details = failure && { code: 1, output: outputOf(failure.cause) };
    const end = { result, ...details, took_ms: Math.round(now() - this.#began) };
    return Grant.finishWork(this.grant, this.#awaitDelivery(end, failure));
  }

  /**
   * Settles like the delivery, unless other work needs the lease first.
   * @param {RunEnd} end
   * @param {{ cause: unknown }} [failure]
   * @returns {Promise<void>}
   */
  #awaitDelivery(end, failure) {
    const { patience, loss } = Grant.endOfRun(this.grant, this.#isEnclosed);
    const delivery = this.#reports.track(this.#deliver(end, failure));
    return new Promise((resolve, reject) => {
      const cancel = afterPatience(patience, () => {
        if (loss) {
          reject(errorOf(loss, failure));
          return;
        }
        warn(
          describe(this.#spec.name, 'it might run again, because its result is not confirmed yet'),
        );
        delivery.catch(error => warn(describe(this.#spec.name, messageOf(error))));
        resolve();
      });
      delivery.then(resolve, reject).finally(cancel);
    });
  }

  /**
   * Finishes a run whose function has thrown.
   * @param {any} cause
   * @param {AbortSignal} [stop] The application's request to stop.
   */
  fail(cause, stop) {
    if (Grant.failureOf(this.grant)?.status === 'lost') {
      return this.finish('interrupted', { cause });
    }
    // The functions of Node.js wrap a signal's reason in an AbortError.
    const { hold } = Grant.stateOf(this.grant);
    const isStopped = [cause, cause?.cause].some(
      error =>
        (stop?.aborted && error === stop.reason) ||
        (hold.stoppedBy && error instanceof ClosedError),
    );
    return this.finish(isStopped ? 'stopped' : 'failed', { cause });
  }

  /**
   * @param {RunEnd} end
   * @param {{ cause: unknown }} [failure]
   */
  async #deliver(end, failure) {
    const { session, hold } = Grant.stateOf(this.grant);
    // fault:javascript-release-precedes-result = end -> = Grant.failureOf(this.grant) ? undefined : end
    hold.runEnd = end; // R3: without it, the release would let another replica repeat the slot
    try {
      await Grant.releaseAfterWork(this.grant, failure);
    } finally {
      if (!hold.isReported) {
        const [token] = hold.tokens;
        await this.#reports.sendLate(session, {
          op: 'report',
          name: this.#spec.name,
          token,
          secret: session.secret,
          end,
        });
      }
    }
  }
}

/**
 * @param {string} name A job's.
 * @param {string} problem
 */
function describe(name, problem) {
  return `job ${quote(name)}: ${problem}`;
}

module.exports = { Run, describe };
