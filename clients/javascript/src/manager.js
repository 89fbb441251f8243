'use strict';

const { InvalidError, NotAcquiredError, NotHeldError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { Lock } = require('./lock.js');

/** @import { AcquireOptions } from './acquire.js' */
/** @import { Client } from './client.js' */

/**
 * A manager's counts. One `acquireAll` counts once, however many locks it takes.
 * @typedef {object} ManagerStats
 * @property {number} held Grants that are valid now.
 * @property {number} waiting Acquires in progress.
 * @property {number} acquisitions Acquires that have succeeded.
 * @property {number} timeouts Acquires that ended because another holder had a lock.
 * @property {number} failures Acquires that ended with any other error.
 * @property {number} releases Grants that were released, or ended when the client closed.
 * @property {number} lost Grants that were lost.
 */

/**
 * Acquires several locks together or not at all, and keeps statistics.
 *
 * `releaseAll` treats the manager as one owner. Tasks that share a manager should each release
 * the grant that `acquireAll` gave them.
 */
class LockManager {
  #client;
  /** @type {Map<string, Lock>} */
  #registered = new Map();
  /**
   * The names of each grant that its holder has not released. A lost grant stays here, so that
   * its holder's `releaseAll(names)` cannot release a later grant of the same names.
   * @type {Map<Grant, string[]>}
   */
  #unreleased = new Map();
  /** @type {ManagerStats} */
  #counts = {
    held: 0,
    waiting: 0,
    acquisitions: 0,
    timeouts: 0,
    failures: 0,
    releases: 0,
    lost: 0,
  };

  /** @param {Client} client */
  constructor(client) {
    this.#client = client;
  }

  /**
   * A snapshot of the manager's counts.
   * @returns {ManagerStats}
   */
  get stats() {
    const stats = { ...this.#counts };
    for (const grant of this.#unreleased.keys()) {
      stats[stateOf(grant)]++;
    }
    return stats;
  }

  /**
   * Makes a name in `acquireAll` and `releaseAll` stand for a lock, such as a semaphore or the
   * read side of a read-write lock. Any other name stands for `client.lock(name)`.
   * @param {string} name
   * @param {Lock} lock
   * @returns {void}
   * @throws {InvalidError} The name already stands for another lock.
   */
  registerLock(name, lock) {
    if (typeof name !== 'string' || !(lock instanceof Lock)) {
      throw new InvalidError("registerLock needs a name and a lock, or an rwlock's read or write");
    }
    if ((this.#registered.get(name) ?? lock) !== lock) {
      throw new InvalidError(`another lock is already registered as ${JSON.stringify(name)}`);
    }
    this.#registered.set(name, lock);
  }

  /**
   * Acquires 1 to 64 locks of one client, and holds none of them while it waits. The grant has
   * their shortest max hold and their longest min hold. The errors are those of `lock.acquire`.
   * @param {readonly (string | Lock)[]} locks
   * @param {AcquireOptions} [options]
   * @returns {Promise<Grant>}
   */
  async acquireAll(locks, options) {
    if (!Array.isArray(locks)) {
      throw new InvalidError('acquireAll needs an array of names or locks');
    }
    const combined = Lock.combine(locks.map(lock => this.#resolve(lock)));
    const names = locks.map(lock => (lock instanceof Lock ? Lock.nameOf(lock) : lock));
    this.#counts.waiting++;
    try {
      const grant = await combined.acquire(options);
      this.#track(grant, names);
      return grant;
    } catch (error) {
      this.#counts[error instanceof NotAcquiredError ? 'timeouts' : 'failures']++;
      throw error;
    } finally {
      this.#counts.waiting--;
    }
  }

  /**
   * Releases the grants for these names, with the errors of `grant.release`. Without names, it
   * releases all of the manager's valid grants, and forgets the lost ones.
   * @param {readonly string[]} [names] As given to `acquireAll`, in any order.
   * @returns {Promise<void>}
   * @throws {NotHeldError} The manager has no grant for a name. Nothing was released.
   * @throws {InvalidError} A name has several grants, or the names are only a part of a grant's.
   *   Nothing was released.
   */
  async releaseAll(names) {
    const grants = names === undefined ? this.#validGrants() : this.#grantsFor(names);
    const outcomes = await Promise.allSettled(grants.map(grant => grant.release()));
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') {
        throw outcome.reason;
      }
    }
  }

  /** @param {string | Lock} lock */
  #resolve(lock) {
    return lock instanceof Lock ? lock : (this.#registered.get(lock) ?? this.#client.lock(lock));
  }

  /**
   * @param {Grant} grant
   * @param {string[]} names
   */
  #track(grant, names) {
    this.#counts.acquisitions++;
    this.#unreleased.set(grant, names);
    Grant.onRelease(grant, () => this.#forget(grant));
  }

  /** @param {Grant} grant It has ended. */
  #forget(grant) {
    if (this.#unreleased.delete(grant)) {
      this.#counts[stateOf(grant)]++;
    }
  }

  /** Forgets the grants that have ended, and returns the others. */
  #validGrants() {
    for (const grant of this.#unreleased.keys()) {
      if (Grant.endOf(grant)) {
        this.#forget(grant);
      }
    }
    return [...this.#unreleased.keys()];
  }

  /** @param {readonly string[]} names */
  #grantsFor(names) {
    if (!Array.isArray(names)) {
      throw new InvalidError('releaseAll needs an array of names');
    }
    const unreleased = [...this.#unreleased];
    return names.map(name => {
      const quoted = JSON.stringify(name);
      const matches = unreleased.filter(([, held]) => held.includes(name));
      if (matches.length === 0) {
        throw new NotHeldError(`this manager has no grant for ${quoted}`);
      }
      if (matches.length > 1) {
        throw new InvalidError(
          `this manager has several grants for ${quoted}: use grant.release()`,
        );
      }
      const [[grant, held]] = matches;
      if (!held.every(other => names.includes(other))) {
        throw new InvalidError(`${JSON.stringify(held)} are one grant: release them together`);
      }
      return grant;
    });
  }
}

/**
 * Returns the count to which a grant belongs.
 * @param {Grant} grant
 */
function stateOf(grant) {
  const ended = Grant.endOf(grant);
  if (!ended) {
    return 'held';
  }
  return ended.status === 'lost' ? 'lost' : 'releases';
}

module.exports = { LockManager };
