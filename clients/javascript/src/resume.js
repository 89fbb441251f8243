'use strict';

const { Lock } = require('./lock.js');
const { validateOptions } = require('./validate.js');

/** @import { AcquireOptions, Target } from './acquire.js' */
/** @import { Core } from './core.js' */
/** @import { Grant } from './grant.js' */

/** @typedef {Pick<AcquireOptions, 'signal' | 'within'>} ResumeOptions */

/**
 * The locks behind a ticket of `grant.detach` or `grant.handOff`. At most one worker has them at a
 * time, with an ordinary grant and a higher token for each name: see `grant.tokens`. The detach's
 * `maxHold` never ends that grant.
 *
 * A successful `run` or an explicit `grant.release()` frees the locks, even if the session ends
 * before the cluster learns of it. After a failure, a loss, a close or a crash they stay held, and
 * the same ticket resumes them again, until `client.discard` or the detach's `maxHold` ends it.
 */
class Resumption {
  #lock;

  /**
   * Use `client.resume`.
   * @internal
   * @param {Core} core
   * @param {Target} target It has a ticket.
   */
  constructor(core, target) {
    this.#lock = new Lock(core, target);
  }

  /**
   * Resumes the lock without waiting, and resolves to a valid grant. If it rejects, you have
   * nothing to release, and the ticket is as good as before.
   *
   * Call `grant.release()` only once the work has succeeded, because that frees the lock.
   * `await using` cannot tell success from failure, so the end of its block leaves the lock for a
   * redelivery and warns, unless you have released the grant inside it. Prefer `run`.
   * @param {ResumeOptions} [options]
   * @returns {Promise<Grant>}
   * @throws {NotAcquiredError} Another worker has it: retry later. A dead one has it for one TTL.
   * @throws {HoldEndedError} The ticket is no longer valid. The work might not have been done.
   * @throws {UnavailableError} No node responded in time, as for `lock.tryAcquire`.
   * @throws {UnsupportedError} The backend has no tickets, or the cluster is below feature level 3
   *   and the resume has a `maxHold`.
   */
  async acquire(options) {
    return this.#lock.acquire(asTry(options));
  }

  /**
   * Resumes the lock like `acquire`, and calls `work` like `lock.run`, with the errors of both.
   * It frees the lock only if `work` has returned under a valid lease, and has not passed the
   * grant to a further stage. Once `grant.signal` has aborted, `work` might have stopped early. So
   * the lock then stays taken and `run` rejects, unless `work` has called `grant.release()`.
   * @template Value
   * @param {(grant: Grant) => Value} work
   * @param {ResumeOptions} [options]
   * @returns {Promise<Awaited<Value>>}
   */
  async run(work, options) {
    return await this.#lock.run(work, asTry(options));
  }
}

/**
 * @param {ResumeOptions} [options]
 * @returns {AcquireOptions}
 */
function asTry(options = {}) {
  return { ...validateOptions(options, ['signal', 'within']), timeout: 0 };
}

module.exports = { Resumption };
