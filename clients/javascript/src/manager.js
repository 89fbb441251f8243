'use strict';

const { InvalidError, NotAcquiredError } = require('./errors.js');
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
 * Tasks can share a manager. Each releases the grant that `acquireAll` gave it, because a name would
 * not say whose grant is meant.
 */
class LockManager {
  #client;
  /** @type {Map<string, Lock>} */
  #registered = new Map();
  /** @type {Set<Grant>} */
  #unreleased = new Set();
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
    if (typeof client?.lock !== 'function') {
      throw new InvalidError('LockManager needs a client');
    }
    this.#client = client;
  }

  /**
   * A snapshot of the manager's counts.
   * @returns {ManagerStats}
   */
  get stats() {
    const stats = { ...this.#counts };
    for (const grant of this.#unreleased) {
      stats[stateOf(grant)]++;
    }
    return stats;
  }

  /**
   * Makes a name in `acquireAll` stand for a lock, such as a semaphore or the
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
    this.#counts.waiting++;
    try {
      const grant = await combined.acquire(options);
      this.#track(grant);
      return grant;
    } catch (error) {
      this.#counts[error instanceof NotAcquiredError ? 'timeouts' : 'failures']++;
      throw error;
    } finally {
      this.#counts.waiting--;
    }
  }

  /**
   * Releases every grant of this manager, whichever task has acquired it, as at shutdown. It has
   * the errors of `grant.release`.
   * @param {never[]} names It takes none.
   * @returns {Promise<void>}
   */
  async releaseAll(...names) {
    if (names.length > 0) {
      throw new InvalidError("a name could mean another task's grant: use grant.release()");
    }
    const outcomes = await Promise.allSettled([...this.#unreleased].map(grant => grant.release()));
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

  /** @param {Grant} grant */
  #track(grant) {
    this.#counts.acquisitions++;
    this.#unreleased.add(grant);
    Grant.onRelease(grant, () => {
      this.#unreleased.delete(grant);
      this.#counts[stateOf(grant)]++;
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
