'use strict';

const { now } = require('./clock.js');
const { Detachment } = require('./detach.js');
const { InvalidError } = require('./errors.js');
const { noteInnerLoss } = require('./nesting.js');
const { patienceOf } = require('./patience.js');
const {
  DETACHED,
  GONE,
  INTERRUPTED,
  RELEASED,
  errorOf,
  isFromNode,
  namesOf,
} = require('./results.js');
const { warn } = require('./runtime.js');
const { StoreQueue } = require('./stores.js');
const { validateMaxHold, validateOptions, validateValue } = require('./validate.js');

/** @import { CallOptions } from './calls.js' */
/** @import { Core } from './core.js' */
/** @import { DetachOptions } from './detach.js' */
/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */
/** @import { Session } from './session.js' */
/** @import { Ticket } from './ticket.js' */

/** The ticket can have expired already, so the lock can have another holder. */
const DETACHING = { status: 'not_held', error: 'the lock is being detached' };

const PARKED = {
  status: 'not_held',
  error: 'the grant had already ended without a success, so its lock stays held for its ticket',
};

/**
 * The result of one successful acquire.
 *
 * If the session is not renewed in time, the grant is lost: `check` throws, and `signal` aborts. If
 * the cluster turns out to have kept the lock, the grant becomes valid again, unless it is a job's
 * or the client is closing. Either way, the client keeps the lock until you release it. Election
 * has an exception for leaders.
 */
class Grant {
  /**
   * The fencing token of the first lock, which is higher than any earlier holder's. Send it with
   * every write, so that the resource can reject an older one. Only an exclusive lock's token can
   * fence, and not a semaphore's or a read lock's.
   * @readonly
   * @type {bigint}
   */
  token;

  #session;
  #hold;
  #work;
  #finishes;
  /** @type {StoreQueue | undefined} */
  #stores;
  /**
   * Resolves to why the release has failed, if it has.
   * @type {Promise<Result | undefined> | undefined}
   */
  #released;
  /** The grant's deadline when its work returned. */
  #validUntil = Infinity;

  /**
   * Acquire a lock to get a grant.
   * @internal
   * @param {Session} session
   * @param {Hold} hold
   * @param {Core} core
   */
  constructor(session, hold, { work, finishes }) {
    this.token = BigInt(hold.tokens[0]);
    this.#session = session;
    this.#hold = hold;
    this.#work = work;
    this.#finishes = finishes;
  }

  /**
   * The fencing token of each lock, by name.
   * @returns {Readonly<Record<string, bigint>>}
   */
  get tokens() {
    const { tokens } = this.#hold;
    return Object.fromEntries(this.#hold.locks.map(({ name }, i) => [name, BigInt(tokens[i])]));
  }

  /**
   * The scheduled time for which the grant runs a job, or undefined without a schedule. A retry has
   * the same slot, so it can serve as an idempotency key.
   * @returns {Date | undefined}
   */
  get slot() {
    const { tick } = this.#hold;
    return tick && new Date(tick.slot_ms);
  }

  /**
   * Aborts when the grant is lost or released, with the error that `check` then throws. Reading it
   * consults the clock, but a stored signal cannot abort while the event loop is blocked.
   * Under `run`, a job or `await using`, it also aborts when the client is closed or an enclosing
   * grant is lost, although its own lock stays held. A `detach` aborts it only outside those forms.
   *
   * Once aborted, it stays so, even if the grant becomes valid again. It is created when you first
   * read it, and reports no loss that was over by then.
   * @returns {AbortSignal}
   */
  get signal() {
    const hold = this.#hold;
    const ended = hold.holds.checkForProgram(hold);
    const failure = hold.sparesWork(ended) ? undefined : ended;
    const reason = failure ?? hold.nesting?.check() ?? hold.stoppedBy;
    const controller = (hold.endController ??= new AbortController());
    if (failure) {
      hold.retention?.tell();
    }
    if (reason && !controller.signal.aborted) {
      controller.abort(errorOf(reason));
    }
    return controller.signal;
  }

  /**
   * Aborts once another request waits for one of the locks, or an operator asks for it. You can
   * then release at a convenient point, but need not. It does not abort when the grant ends.
   * A semaphore asks only as many holders as its waiters need.
   *
   * The first read subscribes in the background, and also reports a request that already waits.
   * @returns {AbortSignal}
   */
  get wanted() {
    if (!this.#hold.wantedController) {
      this.#hold.wantedController = new AbortController();
      if (this.#session.holds.has(this.#hold)) {
        this.#session.send({ op: 'watch', grant: this.#hold.id }, warnIfWatchFailed);
      }
    }
    return this.#hold.wantedController.signal;
  }

  /**
   * Reads the clock, and throws unless the lock is certainly still held. It needs no network, so
   * call it before each step of your work. After an outage, it can pass again.
   * @returns {void}
   * @throws {LockLostError} Another client might hold the lock or, under `run` or `await using`,
   *   an enclosing one.
   * @throws {NotHeldError | ClosedError} You have released or detached the grant, or a close has
   *   released it.
   */
  check() {
    this.#throwIfInvalid();
    const outerLoss = this.#hold.nesting?.check();
    if (outerLoss) {
      throw errorOf(outerLoss);
    }
  }

  /**
   * Moves the end of the max hold, but never to an earlier time. Without a max hold, it has no
   * effect. On success the grant is valid.
   * @param {number} maxHold Milliseconds from now.
   * @returns {Promise<void>}
   * @throws {LockLostError | NotHeldError | ClosedError} The grant is not valid.
   * @throws {UnavailableError} The outcome is unknown. The client keeps the earlier end.
   */
  async extend(maxHold) {
    const duration = validateMaxHold(maxHold);
    this.#throwIfInvalid();
    const result = await this.#session.call({
      op: 'extend',
      grant: this.#hold.id,
      max_hold_ms: duration,
    });
    this.#throwIfFailed(result);
    this.#throwIfInvalid();
    this.#hold.until = Math.max(this.#hold.until, result.until_ms ?? 0);
  }

  /**
   * Replaces the lock's value, such as a checkpoint, which later holders read with `lock.load`.
   * Only an exclusive holder can store, so a delayed call never overwrites a later holder's value.
   * Values take effect in the order of the calls. Any client that can read the lock can read them.
   * @param {string | Uint8Array} value At most 4,096 bytes. An empty one deletes the value.
   * @param {string | { name?: string, ephemeral?: boolean }} [options] A string is the `name` of
   *   the lock, which a grant of several locks needs. `ephemeral` says that the value may be lost,
   *   as a leader's always may. Without it, `local://` and a fleet without a data directory refuse
   *   the value, because a restart would lose it.
   * @returns {Promise<void>}
   * @throws {LockLostError | NotHeldError | ClosedError} The grant is not valid. If it was lost
   *   during the call, the value might have been stored before that.
   * @throws {UnavailableError} The outcome is unknown. The client keeps trying in the background.
   * @throws {ConflictError} The grant is not exclusive.
   * @throws {LockdError} With the code `limit` if the cluster has no room for the value, and
   *   `unsupported` if the service would not keep it.
   */
  async store(value, options = {}) {
    const given = typeof options === 'object' ? options : { name: options };
    validateOptions(given, ['name', 'ephemeral']);
    const { locks, candidacy } = this.#hold;
    const name = given.name ?? (locks.length === 1 ? locks[0].name : undefined);
    if (name === undefined || !locks.some(lock => lock.name === name)) {
      throw new InvalidError("store needs the name of one of the grant's locks");
    }
    const fields = validateValue(value);
    const { forgets } = this.#session;
    if (forgets && value.length > 0 && given.ephemeral !== true && !candidacy) {
      this.#throwIfInvalid();
      const advice = 'If only this value may be lost, pass { ephemeral: true }';
      const error = `the value would not be kept: ${forgets}. ${advice}`;
      this.#throwIfFailed({ status: 'unsupported', error });
    }
    this.#stores ??= new StoreQueue(this.#session, this.#hold);
    this.#throwIfFailed(
      await this.#stores.add({ op: 'store', grant: this.#hold.id, name, ...fields }),
    );
  }

  /**
   * Ends the grant, but keeps its locks held for a worker in any process: see `client.resume`. They
   * are never free in between. A resumed grant's old ticket ends with this call. To put the ticket
   * into a queue, prefer `handOff`, which leaves nothing behind if that fails.
   *
   * A read lock, permits and several locks together need feature level 3.
   *
   * `check` fails while the call is in progress, and after its success. A release and the end of
   * `run` wait for it, and do nothing after a success. A refusal, such as InvalidError,
   * UnsupportedError or ForbiddenError, keeps the grant valid.
   * @example
   * const ticket = await client.lock('export').run(grant => grant.detach({ maxHold: 600_000 }));
   * @param {DetachOptions} options
   * @returns {Promise<string>} The ticket. It is a secret: keep it out of logs.
   * @throws {InvalidError} The grant has a min hold, or is a job's or a leader's.
   * @throws {UnsupportedError} The backend would not keep the lock, or an upgrade is not finalized.
   * @throws {LockLostError | NotHeldError | ClosedError} The grant is not valid.
   * @throws {UnavailableError} Unless the request was never sent, its outcome is unknown. The grant
   *   is then lost, and the client frees either result in the background, even after its session
   *   has expired. If the client is closed before it can, the lock can stay taken for `maxHold`.
   */
  async detach(options) {
    return this.#newDetachment(options).detach();
  }

  /**
   * Detaches the grant like `detach`, with its errors, and passes the ticket to `enqueue`. It does
   * not call `enqueue` if the detach fails.
   *
   * If `enqueue` throws or rejects, the client discards the ticket, so the locks become free. It
   * waits up to a TTL for that, then continues in the background, and rejects with that same error.
   * Should the message have been queued anyway, its worker either has resumed the locks already and
   * keeps them, or gets HoldEndedError.
   *
   * A resumed grant passes to the next stage, which needs feature level 3. Its own ticket stays
   * valid until that stage has resumed. So after a failure of `enqueue` or a crash, the locks stay
   * held, and the redelivery resumes them.
   * @example
   * await client.lock('export').run(grant =>
   *   grant.handOff(ticket => queue.add('export', { ticket }), { maxHold: 600_000 }),
   * );
   * @template Value
   * @param {(ticket: string) => Value} enqueue The ticket is a secret: keep it out of logs.
   * @param {DetachOptions} options
   * @returns {Promise<Awaited<Value>>} The result of `enqueue`.
   */
  async handOff(enqueue, options) {
    if (typeof enqueue !== 'function') {
      throw new InvalidError('handOff needs a function');
    }
    return await this.#newDetachment(options).handOff(enqueue);
  }

  /** @param {DetachOptions} options */
  #newDetachment(options) {
    const detachment = new Detachment(this.#session, this.#hold, this.#finishes, options);
    this.#throwIfInvalid();
    return detachment;
  }

  /**
   * Ends the grant for good. Release a lost grant too, or its lock can stay taken while the client
   * lives. A second call has the outcome of the first.
   *
   * For a grant of `client.resume`, it also ends the ticket: call it only after a success. The
   * client delivers that even if its session ends first, until it is closed. If that grant is no
   * longer valid, the call rejects, and the locks stay held for a redelivery.
   * @returns {Promise<boolean>} True once the cluster has confirmed the release or `client.close()`
   *   has released the grant, or immediately with the option `backgroundRelease`. False if it
   *   has not responded within the client's timeout, or within a TTL once the lease has run out. The
   *   client then warns, and continues in the background. While work runs under another grant, it
   *   waits for at most half of the time that this has left.
   * @throws {LockLostError} The lock was revoked, its session or max hold has expired, or the
   *   client has resigned. Under `run`, a job or `await using`, any loss during the work counts.
   * @throws {ClosedError | NotHeldError} A resumed grant's locks were not freed: the client was
   *   closed, or the grant's `run` or block had already ended without a success.
   */
  async release() {
    const isFirst = !this.#hold.isReleased;
    this.#hold.hasSucceeded ||= isFirst;
    await this.#release();
    const failure = await this.#released;
    if (!failure) {
      const { ticket, frees, failure: end } = this.#hold;
      // fault:javascript-late-release-claims-success !frees -> false
      if (ticket && !frees && end !== DETACHED) {
        throw errorOf(PARKED);
      }
      return true;
    }
    if (failure.status !== 'unavailable') {
      throw errorOf(failure);
    }
    if (isFirst) {
      warn(
        `the release of ${namesOf(this.#hold.locks)} is not confirmed, and continues in the ` +
          `background: ${failure.error}`,
      );
    }
    return false;
  }

  /**
   * Releases the grant at the end of an `await using` block, with the errors of `lock.run`.
   * `await using` reads this property when the block begins, which keeps the lock until the
   * release, as under `lock.run`.
   *
   * It cannot tell whether the block has succeeded. So it leaves the lock of a resumed grant for a
   * redelivery and warns, unless the block has called `release`, `detach` or `handOff`.
   * @returns {() => Promise<void>}
   */
  get [Symbol.asyncDispose]() {
    if (!this.#hold.hasWork && !this.#hold.isReleased) {
      this.#hold.isInBlock = true;
      this.#work.begin(this.#hold);
    }
    return () => {
      // fault:javascript-disposal-is-silent this.#hold.ticket -> false
      if (this.#hold.ticket && !this.#hold.isReleased) {
        this.#warnOfDisposal();
      }
      return Grant.releaseAfterWork(this);
    };
  }

  /** A grant that is no longer valid needs no warning: it was detached, or its disposal rejects. */
  async #warnOfDisposal() {
    if (this.#hold.detaching) {
      await this.#hold.detaching;
    }
    if (!this.#failure()) {
      warn(
        `${namesOf(this.#hold.locks)} stays held for its ticket, because \`await using\` cannot ` +
          'tell whether the work has succeeded: use client.resume(ticket).run(), or call ' +
          'grant.release() after a success',
      );
    }
  }

  /**
   * Records that the grant's function has returned: see RunningWork.finish.
   * @internal
   * @param {Grant} grant
   * @param {Promise<void>} release
   */
  static finishWork(grant, release) {
    return grant.#work.finish(grant.#hold, release);
  }

  /**
   * Releases a grant whose work has ended. A release that continues in the background
   * is no failure here: the work ran under the lock, and an error would make callers repeat it.
   * @internal
   * @param {Grant} grant
   * @param {{ cause: unknown }} [errorOptions] Carries the work's exception, if any.
   */
  static async releaseAfterWork(grant, errorOptions) {
    const ended = grant.#hold.isReleased ? undefined : grant.#failure();
    const failure = (await grant.#release()) ?? ended; // the exit ends the lock too
    if (failure && failure !== DETACHED && failure.status !== 'unavailable') {
      throw errorOf(failure, errorOptions);
    }
  }

  /**
   * Returns how long the end of a job's function may wait, and its loss so far, if any.
   * @internal
   * @param {Grant} grant
   * @param {boolean} isEnclosed Whether other work awaits it.
   */
  static endOfRun(grant, isEnclosed) {
    const hold = grant.#hold;
    const patience = patienceOf(hold, isEnclosed);
    return { patience, loss: hold.isReleased ? undefined : grant.#lossOfWork() };
  }

  /**
   * Returns why the grant is not valid, if it is not.
   * @internal
   * @param {Grant} grant
   */
  static failureOf(grant) {
    return grant.#failure();
  }

  /**
   * Returns the grant's session and hold.
   * @internal
   * @param {Grant} grant
   */
  static stateOf(grant) {
    return { session: grant.#session, hold: grant.#hold };
  }

  #failure() {
    return this.#session.holds.check(this.#hold);
  }

  #lossOfWork() {
    return this.#failure() ?? (this.#hold.wasWorkInterrupted ? INTERRUPTED : undefined);
  }

  #throwIfInvalid() {
    const failure = this.#session.holds.checkForProgram(this.#hold);
    // fault:javascript-detaching-grant-passes this.#hold.detaching -> false
    if (failure || this.#hold.detaching) {
      throw errorOf(failure ?? DETACHING);
    }
  }

  /** @param {Result} result Of a command that needs the grant. */
  #throwIfFailed(result) {
    if (result.status === 'ok') {
      if (!this.#failure()) {
        this.#hold.noteCheck(false);
      }
      return;
    }
    if (result.status === 'not_held' && !this.#hold.detaching) {
      this.#session.holds.end(this.#hold, GONE);
    }
    this.#throwIfInvalid();
    throw errorOf(result);
  }

  /** @returns {Promise<Result | undefined> | undefined} Why the release has failed, if it has. */
  #release() {
    if (this.#hold.isReleased) {
      return undefined;
    }
    this.#hold.markReleased();
    this.#released = this.#sendRelease();
    return this.#hold.isInBlock ? this.#work.finish(this.#hold, this.#released) : this.#released;
  }

  /** @returns {Promise<Result | undefined>} */
  async #sendRelease() {
    const { holds } = this.#session;
    const hold = this.#hold;
    // fault:javascript-failed-block-frees hold.hasSucceeded -> true
    const finished = hold.hasSucceeded && !this.#lossOfWork() ? hold.ticket : undefined;
    if (hold.detaching) {
      await hold.detaching;
    }
    const failure = this.#failure();
    if (failure === DETACHED) {
      holds.stop(hold, failure);
      return undefined;
    }
    // fault:javascript-lost-worker-claims-success !hold.ticket -> true
    const mightBeKept = failure === INTERRUPTED && !hold.ticket && holds.has(hold);
    // fault:javascript-release-throws-for-outage !hold.hasWork -> false
    if (mightBeKept && !hold.hasWork) {
      return this.#releaseInterrupted();
    }
    const loss = this.#lossOfWork();
    if (loss === INTERRUPTED) {
      noteInnerLoss(hold.within);
    }
    const hasResult = hold.runEnd !== undefined && holds.has(hold);
    if (failure && !hasResult) {
      holds.drop(hold, failure);
      // fault:javascript-detach-swallows-success if (finished) -> if (false)
      if (finished) {
        this.#finishes.start(finished); // a detach in flight has kept the release from being sent
      }
      return failure.status === 'closed' && !hold.ticket ? undefined : failure;
    }
    this.#validUntil = hold.hasWork ? holds.deadlineOf(hold) : Infinity;
    hold.frees = Boolean(finished);
    holds.end(hold, RELEASED);
    if (finished) {
      return (await this.#releaseAndFinish(finished)) ?? loss;
    }
    if (this.#releasesInBackground()) {
      this.#session.call(hold.releaseCommand(), { released: hold.locks });
      return loss;
    }
    const result = await this.#callRelease();
    hold.isReported = hasResult && result.status === 'ok';
    return loss ?? this.#releaseFailureOf(result);
  }

  #releasesInBackground() {
    const { releases, settings } = this.#session;
    return settings.backgroundRelease && releases.admits(this.#hold);
  }

  /**
   * Frees a resumed grant's locks after a success, by its release or else by a finish.
   * @param {Ticket} ticket
   * @returns {Promise<Result | undefined>}
   */
  async #releaseAndFinish(ticket) {
    const hold = this.#hold;
    const finish = this.#finishes.expect(ticket);
    const onEnd = (/** @type {Result} */ result) => this.#finishes.released(finish, result);
    if (this.#releasesInBackground()) {
      this.#session.call(hold.releaseCommand(), { released: hold.locks, onEnd });
      return undefined;
    }
    const result = await this.#callRelease({ onEnd });
    const failure = this.#releaseFailureOf(result);
    if (failure || result.status === 'ok') {
      return failure;
    }
    const timeout = Math.min(this.#patience(), this.#session.settings.timeout);
    const outcome = await this.#finishes.wait(finish, timeout);
    return outcome.status === 'ok' ? undefined : outcome;
  }

  /**
   * Only a response can tell an outage from a pause of this process, in which the session expired.
   * @returns {Promise<Result | undefined>}
   */
  async #releaseInterrupted() {
    const { holds, settings } = this.#session;
    holds.end(this.#hold, RELEASED);
    const grace = Math.min(settings.timeout, settings.ttl);
    const result = await this.#callRelease({ grace });
    if (result.status === 'closed') {
      return { ...result, status: 'unavailable' }; // nothing has shown that the lock was kept
    }
    return result.status === 'lost' ? result : this.#releaseFailureOf(result);
  }

  /** Returns how long a release may wait before running work needs the lease. */
  #patience() {
    const hold = this.#hold;
    // The last work of a closed client waits for the close anyway.
    const sparesLease = hold.holds.isClosing ? this.#work.runsBesides(hold) : this.#work.isRunning;
    // A run has a report to wait for as well, so Run limits both.
    return hold.isRun ? Infinity : patienceOf(hold, sparesLease);
  }

  /** @param {CallOptions} [options] */
  #callRelease(options) {
    const hold = this.#hold;
    return this.#session.release(hold, { ...options, patience: this.#patience() }, late => {
      const failure = this.#releaseFailureOf(late);
      // fault:javascript-late-revocation-is-silent failure?.status === 'lost' -> false
      if (failure?.status === 'lost') {
        warn(`the background release of ${namesOf(hold.locks)} failed: ${failure.error}`);
      }
    });
  }

  /**
   * Work that has returned under a valid lease fails only for a revocation (R6).
   * @param {Result} result Of a release.
   */
  #releaseFailureOf(result) {
    const { hasWork, holds, locks, until } = this.#hold;
    switch (result.status) {
      case 'lost': // within its lease, a session ends only by force, perhaps before the release
        return this.#session.holds.lease.covers() ? result : undefined;
      case 'ok':
      case 'closed':
        return undefined;
      case 'abandoned': // a store has not said whether it had the key
        return { ...result, status: 'unavailable' };
      case 'not_held': {
        // fault:javascript-run-hides-revocation until < Infinity && now() >= this.#validUntil -> true
        const mightHaveExpired = until < Infinity && now() >= this.#validUntil;
        if (!mightHaveExpired || holds.wasRevoked(this.#hold)) {
          return GONE;
        }
        warn(`${namesOf(locks)} had ended before its release, probably at its max hold`);
        return undefined;
      }
      default:
        if (isFromNode(result) && hasWork) {
          warn(`the release of ${namesOf(locks)} failed: ${result.error}`);
        }
        return isFromNode(result) && !hasWork ? result : { ...result, status: 'unavailable' };
    }
  }
}

/** @param {Result} result */
function warnIfWatchFailed(result) {
  if (isFromNode(result) && result.status !== 'ok' && result.status !== 'not_held') {
    warn(`grant.wanted will not abort: ${result.error}`);
  }
}

module.exports = { Grant };
