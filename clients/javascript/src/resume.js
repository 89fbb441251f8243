'use strict';

const { Lock } = require('./lock.js');
const { parseTicket } = require('./ticket.js');
const { validateOptions } = require('./validate.js');

/** @import { AcquireOptions } from './acquire.js' */
/** @import { Core } from './core.js' */
/** @import { Grant } from './grant.js' */

/** @typedef {Pick<AcquireOptions, 'signal' | 'within'>} ResumeOptions */

/**
 * The lock behind a ticket of `grant.detach`. At most one worker has it at a time, with an ordinary
 * grant and a higher token. The detach's `maxHold` never ends that grant.
 *
 * Only a successful `run`, an explicit `grant.release()` or that `maxHold` frees the lock. After a
 * failure, a loss, a close or a crash it stays taken, and the same ticket resumes it again.
 */
class Resumption {
  #lock;

  /**
   * Use `client.resume`.
   * @internal
   * @param {Core} core
   * @param {string} ticket
   */
  constructor(core, ticket) {
    const { key, name } = parseTicket(ticket);
    this.#lock = new Lock(core, { locks: [{ name }], holdKey: key });
  }

  /**
   * Resumes the lock without waiting, and resolves to a valid grant. If it rejects, you have
   * nothing to release, and the ticket is as good as before.
   *
   * Call `grant.release()` only once the work has succeeded, because that frees the lock.
   * `await using` cannot tell success from failure, so the end of its block leaves the lock for a
   * redelivery, unless you have released the grant inside it. `run` does both for you.
   * @param {ResumeOptions} [options]
   * @returns {Promise<Grant>}
   * @throws {NotAcquiredError} Another worker has it: retry later. A dead one has it for one TTL.
   * @throws {HoldEndedError} The ticket is no longer valid. The work might not have been done.
   * @throws {UnavailableError} No node responded in time, as for `lock.tryAcquire`.
   * @throws {UnsupportedError} The backend or the cluster's feature level lacks the feature.
   */
  async acquire(options) {
    return this.#lock.acquire(asTry(options));
  }

  /**
   * Resumes the lock like `acquire`, and calls `work` like `lock.run`, with the errors of both.
   * It frees the lock only if `work` has returned under a valid lease, and has not detached the
   * grant for a further stage. Once `grant.signal` has aborted, `work` might have stopped early. So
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
