'use strict';

const { now } = require('./clock.js');
const { InvalidError } = require('./errors.js');
const { RELEASED, errorOf, isFromNode, lost } = require('./results.js');
const { noteFailedRelease } = require('./retention.js');
const { warn } = require('./runtime.js');
const { StoreQueue } = require('./stores.js');
const { validateMaxHold, validateValue } = require('./validate.js');

/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */
/** @import { RunningWork } from './running.js' */
/** @import { Session } from './session.js' */

const GONE = lost('the cluster no longer has the grant');

/**
 * The result of one successful acquire. It ends when you release it, or it is lost. A grant that
 * has ended never becomes valid again.
 *
 * After an outage, the client keeps the lock of a lost grant until you release it. But once a call
 * has reported the loss, it does so only for the grace period: three TTLs, and at least 30 s. A job
 * has no such limit.
 */
class Grant {
  /**
   * The fencing token of the first lock, which is higher than any earlier holder's. Send it with
   * every write, so that the resource can reject an older one.
   * @readonly
   * @type {bigint}
   */
  token;

  #session;
  #hold;
  #work;
  /** @type {StoreQueue | undefined} */
  #stores;
  /**
   * How the cluster has failed the release, if it has.
   * @type {Result | undefined}
   */
  #releaseFailure;

  /**
   * Not public: acquire a lock to get a grant.
   * @param {Session} session
   * @param {Hold} hold
   * @param {RunningWork} work
   */
  constructor(session, hold, work) {
    this.token = BigInt(hold.tokens[0]);
    this.#session = session;
    this.#hold = hold;
    this.#work = work;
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
   * Aborts when the grant ends, with the error that `check` then throws. Reading it consults the
   * clock, but a signal that you stored earlier cannot abort while the event loop is blocked.
   * Under `run`, a job or `await using`, it also aborts when the client is closed or an enclosing
   * grant is lost, although its own lock stays held.
   *
   * If you have read it, a loss starts the grace period of an election or a plain acquire.
   * @returns {AbortSignal}
   */
  get signal() {
    const ended = this.#ended();
    this.#hold.nesting?.check();
    if (this.#hold.signalReadAt === Infinity) {
      this.#hold.signalReadAt = now();
    }
    const controller = (this.#hold.endController ??= new AbortController());
    if (ended && !controller.signal.aborted) {
      controller.abort(errorOf(ended));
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
      if (!this.#ended()) {
        this.#session.send({ op: 'watch', grant: this.#hold.id }, warnIfWatchFailed);
      }
    }
    return this.#hold.wantedController.signal;
  }

  /**
   * Reads the clock, and throws unless the lock is certainly still held. It needs no network, so
   * call it before each step of your work.
   * @returns {void}
   * @throws {LockLostError} Another client might hold the lock or, under `run` or `await using`,
   *   an enclosing one.
   * @throws {NotHeldError | ClosedError} You have released the grant, or a close has.
   */
  check() {
    this.#throwIfEnded();
    const outerLoss = this.#hold.nesting?.report();
    if (outerLoss) {
      throw errorOf(outerLoss);
    }
  }

  /**
   * Moves the end of the max hold, but never to an earlier time. Without a max hold, it has no
   * effect. On success the grant is valid.
   * @param {number} maxHold Milliseconds from now.
   * @returns {Promise<void>}
   * @throws {LockLostError | NotHeldError | ClosedError} The grant has ended.
   * @throws {UnavailableError} The outcome is unknown. The client keeps the earlier end.
   */
  async extend(maxHold) {
    const duration = validateMaxHold(maxHold);
    this.#throwIfEnded();
    const result = await this.#session.call({
      op: 'extend',
      grant: this.#hold.id,
      max_hold_ms: duration,
    });
    this.#throwIfFailed(result);
    this.#throwIfEnded();
    this.#hold.until = Math.max(this.#hold.until, result.until_ms ?? 0);
  }

  /**
   * Replaces the lock's value, such as a checkpoint, which later holders read with `lock.load`.
   * Only an exclusive holder can store, so a delayed call never overwrites a later holder's value.
   * Values take effect in the order of the calls. Any client that can read the lock can read them.
   * @param {string | Uint8Array} value At most 4,096 bytes. An empty one deletes the value.
   * @param {string} [name] Which lock. A grant of several locks needs it.
   * @returns {Promise<void>}
   * @throws {LockLostError | NotHeldError | ClosedError} The grant has ended. If it ended during
   *   the call, the value might have been stored before that.
   * @throws {UnavailableError} The outcome is unknown. The client keeps trying in the background.
   * @throws {ConflictError} The grant is not exclusive.
   * @throws {LockdError} With the code `limit` if the cluster has no room for the value.
   */
  async store(value, name) {
    if (name === undefined && this.#hold.locks.length === 1) {
      name = this.#hold.locks[0].name;
    }
    if (name === undefined || !this.#hold.locks.some(lock => lock.name === name)) {
      throw new InvalidError("store needs the name of one of the grant's locks");
    }
    const fields = validateValue(value);
    this.#stores ??= new StoreQueue(this.#session, this.#hold);
    this.#throwIfFailed(
      await this.#stores.add({ op: 'store', grant: this.#hold.id, name, ...fields }),
    );
  }

  /**
   * Ends the grant, and resolves once the cluster has confirmed it, or immediately with the option
   * `backgroundRelease`. Whatever the outcome, the grant is no longer valid. A second call only
   * reports a loss again. One after `client.close()` has released the grant does nothing.
   *
   * Release a lost grant too, or its lock can stay taken while the client lives. That does not wait.
   * @returns {Promise<void>}
   * @throws {LockLostError} The grant had been lost, so another holder might have run concurrently.
   * @throws {UnavailableError} The outcome is unknown. The client keeps trying in the background.
   */
  async release() {
    const failure = this.#hold.isReleased ? this.#loss() : await this.#release();
    if (failure) {
      noteFailedRelease();
      throw errorOf(failure);
    }
  }

  /**
   * Releases the grant at the end of an `await using` block, with the errors of `lock.run`.
   * `await using` reads this property when the block begins, which keeps the lock until the
   * release, as under `lock.run`.
   * @returns {() => Promise<void>}
   */
  get [Symbol.asyncDispose]() {
    if (!this.#hold.hasWork && !this.#hold.isReleased) {
      this.#hold.isInBlock = true;
      this.#work.begin(this.#hold);
    }
    return () => Grant.releaseAfterWork(this);
  }

  /**
   * Not public. Records that the grant's function has returned: see RunningWork.finish.
   * @param {Grant} grant
   * @param {Promise<void>} release
   */
  static finishWork(grant, release) {
    return grant.#work.finish(grant.#hold, release);
  }

  /**
   * Not public. Releases a grant whose work has ended. A release that continues in the background
   * is no failure here: the work ran under the lock, and an error would make callers repeat it.
   * @param {Grant} grant
   * @param {{ cause: unknown }} [errorOptions] Carries the work's exception, if any.
   */
  static async releaseAfterWork(grant, errorOptions) {
    const ended = grant.#hold.isReleased ? undefined : grant.#ended();
    const failure = (await grant.#release()) ?? ended; // the exit ends the lock too
    if (failure && failure.status !== 'unavailable') {
      noteFailedRelease();
      throw errorOf(failure, errorOptions);
    }
  }

  /**
   * Not public. Returns why the grant has ended, if it has.
   * @param {Grant} grant
   */
  static endOf(grant) {
    return grant.#ended();
  }

  /**
   * Not public. Returns the grant's session and hold.
   * @param {Grant} grant
   */
  static stateOf(grant) {
    return { session: grant.#session, hold: grant.#hold };
  }

  #ended() {
    return this.#session.holds.check(this.#hold);
  }

  #loss() {
    return [this.#hold.ended, this.#releaseFailure].find(result => result?.status === 'lost');
  }

  /** Only for the program's own calls, because it starts the grace period. */
  #throwIfEnded() {
    const ended = this.#ended();
    if (ended) {
      this.#hold.seeLoss();
      this.#inferOuterLosses();
      throw errorOf(ended);
    }
  }

  #inferOuterLosses() {
    if (this.#hold.ended?.status === 'lost') {
      for (const outer of this.#hold.within) {
        outer.holds.check(outer);
        outer.inferLoss();
      }
    }
  }

  /** @param {Result} result Of a command that needs the grant. */
  #throwIfFailed(result) {
    if (result.status === 'ok') {
      return;
    }
    if (result.status === 'not_held') {
      this.#session.holds.end(this.#hold, GONE);
    }
    this.#throwIfEnded();
    throw errorOf(result);
  }

  /** @returns {Promise<Result | undefined> | undefined} Why the release has failed, if it has. */
  #release() {
    if (this.#hold.isReleased) {
      return undefined;
    }
    this.#hold.markReleased();
    const release = this.#sendRelease();
    return this.#hold.isInBlock ? this.#work.finish(this.#hold, release) : release;
  }

  /** @returns {Promise<Result | undefined>} */
  async #sendRelease() {
    const { holds, releases, settings } = this.#session;
    const hold = this.#hold;
    const ended = this.#ended();
    const hasResult = hold.runEnd !== undefined && holds.has(hold);
    if (ended && !hasResult) {
      this.#inferOuterLosses();
      holds.drop(hold, ended);
      return ended.status === 'closed' ? undefined : ended;
    }
    holds.end(hold, RELEASED);
    if (settings.backgroundRelease && releases.admits(hold)) {
      this.#session.call(hold.releaseCommand(), { released: hold.locks });
      return undefined;
    }
    const result = await this.#session.call(hold.releaseCommand());
    hold.isReported = hasResult && result.status === 'ok';
    this.#releaseFailure = ended ?? this.#failureOf(result);
    return this.#releaseFailure;
  }

  /** @param {Result} result Of a valid grant's release. */
  #failureOf(result) {
    switch (result.status) {
      case 'lost': // within its lease, a session ends only by force, perhaps before the release
        return this.#session.holds.lease.covers() ? result : undefined;
      case 'ok':
      case 'closed':
        return undefined;
      case 'not_held':
        return GONE;
      default:
        return isFromNode(result) ? result : { ...result, status: 'unavailable' };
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
