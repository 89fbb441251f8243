'use strict';

const { Acquisition } = require('./acquire.js');
const { callWork } = require('./caller.js');
const { InvalidError, UnsupportedError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { hasFreePermit } = require('./protocol.js');
const { blockedError } = require('./refusal.js');
const { DETACHED, errorOf, namesOf } = require('./results.js');
const { quote } = require('./text.js');

/** @import { AcquireOptions, Target, Use } from './acquire.js' */
/** @import { Core } from './core.js' */

/**
 * A value that a holder has stored with a lock.
 * @template [Value=string]
 * @typedef {object} Stored
 * @property {Value} value
 * @property {bigint} token The fencing token of the grant that stored it.
 * @property {number} age Milliseconds since it was stored.
 */

/**
 * One holder of a lock.
 * @typedef {object} Holder
 * @property {string} name The lock that it holds.
 * @property {'exclusive' | 'shared' | 'permits'} mode It is `permits` for a semaphore.
 * @property {number} permits How many of a semaphore's permits it has, or 0 for any other lock.
 * @property {bigint} token Its fencing token.
 * @property {string} who The requester that it has named, or an empty string.
 * @property {string} why The reason that it has given, or an empty string.
 * @property {string} label Its client's label.
 * @property {number} held Milliseconds since it got the lock.
 */

/**
 * A mutex, one side of a read-write lock, some permits of a semaphore, or several of those. It has
 * no state: every acquire is a separate owner with its own grant, so tasks can share a Lock, and
 * exclude each other. It is not reentrant.
 */
class Lock {
  #core;
  #target;

  /**
   * Get a lock from a client.
   * @internal
   * @param {Core} core
   * @param {Target} target
   */
  constructor(core, target) {
    this.#core = core;
    this.#target = target;
  }

  /**
   * Waits in the lock's FIFO queue, indefinitely by default, and resolves to a valid grant. If it
   * rejects, the client withdraws the request, so you have nothing to release. Without a timeout,
   * it outlasts an outage, and warns that it waits.
   * @param {AcquireOptions} [options]
   * @returns {Promise<Grant>}
   * @throws {NotAcquiredError} Another holder has the lock, and the timeout has passed.
   * @throws {UnavailableError} No node responded in time, so the lock might be free.
   * @throws {DeadlockError} The wait would never end: see the option `within`.
   * @throws {LockLostError} The grant ended before it could be used, or an enclosing one is lost.
   * @throws {ConflictError} The name is in use as another kind of lock.
   */
  acquire(options) {
    return this.#acquire('plain', options);
  }

  /**
   * @param {Use} use
   * @param {AcquireOptions} [options]
   */
  async #acquire(use, options = {}) {
    const result = await new Acquisition(this.#core, this.#target, options, Infinity).run(use);
    if (result instanceof Grant) {
      return result;
    }
    const { locks } = this.#target;
    const own = locks.filter(({ name }) => this.#core.holds(name));
    const bound = options.timeout ? ` (timeout: ${options.timeout} ms)` : '';
    const hint = own.length > 0 ? `; this client itself holds ${namesOf(own)}` : '';
    if (result.blocked_by) {
      const advice = this.#target.ticket ? `; ${result.error}` : '';
      throw blockedError(result.status, result.blocked_by, `${advice}${bound}${hint}`);
    }
    throw errorOf({ ...result, error: `${namesOf(locks)}: ${result.error}${bound}${hint}` });
  }

  /**
   * Like `acquire`, but does not wait by default, and resolves to null instead of rejecting with
   * NotAcquiredError. Null always means that another holder has the lock.
   * @param {AcquireOptions} [options]
   * @returns {Promise<Grant | null>}
   * @throws {UnavailableError} No node responded in time, so the lock might be free. A try gives up
   *   after about 3 s if every node refuses connections.
   */
  async tryAcquire(options = {}) {
    const result = await new Acquisition(this.#core, this.#target, options, 0).run('plain');
    return result instanceof Grant ? result : null;
  }

  /**
   * Acquires the lock, calls `work`, releases the lock, and settles as `work` did. It also has the
   * errors of `acquire`.
   *
   * An outage after `work` has returned is no loss. It waits for the release for at most half of
   * what is left of the lease, and a tenth of what any running work in `within` has left. The
   * release then continues in the background, and a revocation that it finds causes a warning.
   *
   * A loss or `client.close()` aborts `grant.signal`, but the client releases the lock only when
   * `work` has returned, or for a leader after the grace period: see Election.
   * @template Value
   * @param {(grant: Grant) => Value} work
   * @param {AcquireOptions} [options]
   * @returns {Promise<Awaited<Value>>}
   * @throws {LockLostError} The lock was lost during the work, even if it became valid again, or
   *   the release has found it revoked. If `work` threw, `cause` has that.
   * @throws {ClosedError} The client was closed before the work started.
   */
  async run(work, options) {
    if (typeof work !== 'function') {
      throw new InvalidError('run needs a function');
    }
    const grant = await this.#acquire('work', options);
    let value;
    try {
      value = await callWork(work, grant);
    } catch (cause) {
      await Grant.finishWork(grant, Grant.releaseAfterWork(grant, { cause }));
      throw cause;
    }
    const { hold } = Grant.stateOf(grant);
    const stop = hold.unfinishedBy();
    hold.hasSucceeded ||= !stop;
    await Grant.finishWork(grant, Grant.releaseAfterWork(grant));
    if (stop && hold.failure !== DETACHED) {
      throw errorOf(stop);
    }
    return value;
  }

  /**
   * Reports whether any client, including this one, holds or blocks the lock, or all permits of a
   * semaphore. The result can be stale when it arrives: to take a free lock, use `tryAcquire`.
   * @returns {Promise<boolean>}
   * @throws {UnavailableError} No node responded in time.
   */
  async isLocked() {
    const views = await this.#inspect();
    return views.some((view, i) => {
      const hasRoom = this.#target.locks[i].mode === 'permits' && hasFreePermit(view);
      return Boolean(view.blocker) || (view.holders.length > 0 && !hasRoom);
    });
  }

  /**
   * Asks the cluster for the lock's holders, in any mode, and at most 1,000 for each name. The
   * result can be stale when it arrives.
   * @returns {Promise<Holder[]>}
   * @throws {UnavailableError} No node responded in time.
   */
  async holders() {
    // A brief response spares a mutex its queue, but can omit holders too.
    const isBrief = this.#target.locks.every(({ mode = 'exclusive' }) => mode === 'exclusive');
    let views = await this.#inspect({ isBrief });
    if (isBrief && views.some(({ holders, holder_count: count = 0 }) => holders.length < count)) {
      views = await this.#inspect({ isBrief: false });
    }
    return this.#target.locks.flatMap(({ name }, i) =>
      views[i].holders.map(({ mode, permits, token, who = '', why = '', label, held_ms: held }) => {
        return { name, mode, permits, token: BigInt(token), who, why, label, held };
      }),
    );
  }

  /**
   * Reads the string that a holder has stored with `grant.store`, even if the lock is free.
   * @returns {Promise<Stored | null>} Null if there is no value.
   * @throws {InvalidError} The value is not UTF-8: use `loadBytes`.
   * @throws {UnavailableError} No node responded in time.
   */
  async load() {
    const stored = await this.#stored();
    if (stored?.value_base64) {
      throw new InvalidError('the stored value is not UTF-8: use loadBytes');
    }
    if (!stored?.value) {
      return null;
    }
    return { value: stored.value, token: BigInt(stored.token), age: stored.age_ms };
  }

  /**
   * Like `load`, for a value of arbitrary bytes.
   * @returns {Promise<Stored<Uint8Array> | null>} Null if there is no value.
   * @throws {UnavailableError} No node responded in time.
   */
  async loadBytes() {
    const stored = await this.#stored();
    const bytes = stored?.value_base64
      ? Buffer.from(stored.value_base64, 'base64')
      : Buffer.from(stored?.value ?? '');
    if (!stored || bytes.length === 0) {
      return null;
    }
    return { value: new Uint8Array(bytes), token: BigInt(stored.token), age: stored.age_ms };
  }

  /**
   * Returns what the lock adds to `client.all`, unless that would drop its options.
   * @internal
   * @param {Lock} lock
   * @param {Core} core
   * @param {Omit<Target, 'locks'>} common The options of all the locks together.
   */
  static specsOf(lock, core, common) {
    const name = quote(Lock.nameOf(lock));
    if (lock.#core !== core) {
      throw new InvalidError(`${name} belongs to another client`);
    }
    const { locks, ...own } = lock.#target;
    if (Object.entries(own).some(([option, value]) => value !== Reflect.get(common, option))) {
      throw new InvalidError(
        `${name} is an election or has its own options, but locks that are acquired together ` +
          'share one maxHold, minHold, who and why',
      );
    }
    return locks;
  }

  /**
   * Returns the lock's name.
   * @internal
   * @param {Lock} lock
   */
  static nameOf(lock) {
    return lock.#target.locks[0].name;
  }

  /** @param {{ isBrief?: boolean }} [options] */
  #inspect(options) {
    return Promise.all(this.#target.locks.map(({ name }) => this.#core.inspect(name, options)));
  }

  async #stored() {
    if (this.#target.locks.length > 1) {
      throw new InvalidError('each name has its own value: use client.lock(name).load()');
    }
    const { stored } = await this.#core.inspect(Lock.nameOf(this));
    if (this.#core.noValues) {
      throw new UnsupportedError(this.#core.noValues);
    }
    return stored;
  }
}

/** A lock that readers share, and that a writer holds alone. Both wait in one FIFO queue. */
class RWLock {
  /**
   * The lock for readers.
   * @readonly
   * @type {Lock}
   */
  read;

  /**
   * The lock for a writer.
   * @readonly
   * @type {Lock}
   */
  write;

  /**
   * Use `client.rwlock`.
   * @internal
   * @param {Lock} read
   * @param {Lock} write
   */
  constructor(read, write) {
    this.read = read;
    this.write = write;
  }

  /**
   * Reports whether any reader or writer holds the lock: see `Lock.isLocked`.
   * @returns {Promise<boolean>}
   */
  isLocked() {
    return this.write.isLocked();
  }

  /**
   * Asks the cluster for the readers or the writer: see `Lock.holders`.
   * @returns {Promise<Holder[]>}
   */
  holders() {
    return this.read.holders();
  }
}

/**
 * One candidate's view of an election: a lock whose holder is the leader. Acquire it to campaign,
 * and release the grant to resign. If the candidate already leads through this client, an acquire
 * rejects with the code `leading`.
 *
 * After an outage, a leader's grant becomes valid again like any other, unless the leader was told
 * to stop: its `grant.signal` has aborted, or it has campaigned again without releasing the grant
 * that `acquire` gave it. It then stays lost, and the client resigns for it after the grace period:
 * three TTLs, and at least 30 s. So release a lost grant first: a new campaign waits for that.
 *
 * The client also resigns for a leader whose last check or nested acquire has failed, and that does
 * not ask again within five minutes once it is valid. The wait is longer if the grace period is, or
 * three of the leader's longest intervals between checks. The client warns after 30 s. One
 * successful check, by any task, keeps the leadership.
 */
class Election extends Lock {
  #core;

  /**
   * Use `client.election`.
   * @internal
   * @param {Core} core
   * @param {Target} target
   */
  constructor(core, target) {
    super(core, target);
    this.#core = core;
  }

  /**
   * Resolves to the leading candidate, or to null. The result can be stale when it arrives.
   * @returns {Promise<string | null>}
   * @throws {UnavailableError} No node responded in time.
   */
  async leader() {
    const { holders } = await this.#core.inspect(Lock.nameOf(this));
    const leader = holders.find(({ mode }) => mode === 'exclusive');
    return leader ? leader.owner || leader.who || '' : null;
  }
}

module.exports = { Election, Lock, RWLock };
