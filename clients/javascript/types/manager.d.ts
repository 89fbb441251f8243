/**
 * A manager's counts. One `acquireAll` counts once, however many locks it takes.
 */
export type ManagerStats = {
    /**
     * Grants that are valid now.
     */
    held: number;
    /**
     * Acquires in progress.
     */
    waiting: number;
    /**
     * Acquires that have succeeded.
     */
    acquisitions: number;
    /**
     * Acquires that ended because another holder had a lock.
     */
    timeouts: number;
    /**
     * Acquires that ended with any other error.
     */
    failures: number;
    /**
     * Grants that were released, or ended when the client closed.
     */
    releases: number;
    /**
     * Grants that were lost.
     */
    lost: number;
};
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
export class LockManager {
    /** @param {Client} client */
    constructor(client: Client);
    /**
     * A snapshot of the manager's counts.
     * @returns {ManagerStats}
     */
    get stats(): ManagerStats;
    /**
     * Makes a name in `acquireAll` stand for a lock, such as a semaphore or the
     * read side of a read-write lock. Any other name stands for `client.lock(name)`.
     * @param {string} name
     * @param {Lock} lock
     * @returns {void}
     * @throws {InvalidError} The name already stands for another lock.
     */
    registerLock(name: string, lock: Lock): void;
    /**
     * Acquires 1 to 64 locks of one client, and holds none of them while it waits. The grant has
     * their shortest max hold and their longest min hold. The errors are those of `lock.acquire`.
     * @param {readonly (string | Lock)[]} locks
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant>}
     */
    acquireAll(locks: readonly (string | Lock)[], options?: AcquireOptions): Promise<Grant>;
    /**
     * Releases every grant of this manager, whichever task has acquired it, as at shutdown. It has
     * the errors of `grant.release`.
     * @param {never[]} names It takes none.
     * @returns {Promise<void>}
     */
    releaseAll(...names: never[]): Promise<void>;
    #private;
}
import { Lock } from "./lock.js";
import type { AcquireOptions } from './acquire.js';
import { Grant } from "./grant.js";
import type { Client } from './client.js';
