/**
 * A value that a holder has stored with a lock.
 */
export type Stored<Value = string> = {
    value: Value;
    /**
     * The fencing token of the grant that stored it.
     */
    token: bigint;
    /**
     * Milliseconds since it was stored.
     */
    age: number;
};
/** One candidate's view of an election: a lock whose holder is the leader. */
export class Election extends Lock {
    /**
     * Waits until this candidate leads, like `acquire`. Release the grant to resign.
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant>}
     * @throws {LockdError} With the code `leading` if it already leads through this client.
     */
    campaign(options?: AcquireOptions): Promise<Grant>;
    /**
     * Resolves to the leading candidate, or to null. The result can be stale when it arrives.
     * @returns {Promise<string | null>}
     * @throws {UnavailableError} No node responded in time.
     */
    leader(): Promise<string | null>;
    #private;
}
/** @import { AcquireOptions, Target } from './acquire.js' */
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
 * A mutex, one side of a read-write lock, or some permits of a semaphore. It has no state: every
 * acquire is a separate owner with its own grant, so tasks can share a Lock, and exclude each
 * other. It is not reentrant.
 */
export class Lock {
    /**
     * Not public. Returns a Lock for all the locks together, with their shortest max hold and their
     * longest min hold.
     * @param {Lock[]} locks
     */
    static combine(locks: Lock[]): Lock;
    /**
     * Not public. Returns the lock's name.
     * @param {Lock} lock
     */
    static nameOf(lock: Lock): string;
    /**
     * Not public: get a lock from a client.
     * @param {Core} core
     * @param {Target} target
     */
    constructor(core: Core, target: Target);
    /**
     * Waits in the lock's FIFO queue, indefinitely by default, and resolves to a valid grant. If it
     * rejects, the client withdraws the request, so you have nothing to release.
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant>}
     * @throws {NotAcquiredError} Another holder has the lock, and the timeout has passed.
     * @throws {UnavailableError} No node responded in time, so the lock might be free.
     * @throws {DeadlockError} The wait would never end: see the option `within`.
     * @throws {LockLostError} The grant ended before it could be used.
     */
    acquire(options?: AcquireOptions): Promise<Grant>;
    /**
     * Like `acquire`, but does not wait by default, and resolves to null instead of rejecting with
     * NotAcquiredError. Null always means that another holder has the lock.
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant | null>}
     * @throws {UnavailableError} No node responded in time, so the lock might be free.
     */
    tryAcquire(options?: AcquireOptions): Promise<Grant | null>;
    /**
     * Acquires the lock, calls `work`, releases the lock, and settles as `work` did. It also has the
     * errors of `acquire`. If no node confirms the release in time, that continues in the background.
     * @template Value
     * @param {(grant: Grant) => Value} work
     * @param {AcquireOptions} [options]
     * @returns {Promise<Awaited<Value>>}
     * @throws {LockLostError} The lock was lost during the work. If `work` threw, `cause` has that.
     * @throws {ClosedError} The client was closed during the work, which released the lock.
     */
    run<Value>(work: (grant: Grant) => Value, options?: AcquireOptions): Promise<Awaited<Value>>;
    /**
     * Reports whether any client, including this one, holds or blocks the lock, or all permits of a
     * semaphore. The result can be stale when it arrives: to take a free lock, use `tryAcquire`.
     * @returns {Promise<boolean>}
     * @throws {UnavailableError} No node responded in time.
     */
    isLocked(): Promise<boolean>;
    /**
     * Reads the string that a holder has stored with `grant.store`, even if the lock is free.
     * @returns {Promise<Stored | null>} Null if there is no value.
     * @throws {InvalidError} The value is not UTF-8: use `loadBytes`.
     * @throws {UnavailableError} No node responded in time.
     */
    load(): Promise<Stored | null>;
    /**
     * Like `load`, for a value of arbitrary bytes.
     * @returns {Promise<Stored<Uint8Array> | null>} Null if there is no value.
     * @throws {UnavailableError} No node responded in time.
     */
    loadBytes(): Promise<Stored<Uint8Array> | null>;
    #private;
}
/** A lock that readers share, and that a writer holds alone. Both wait in one FIFO queue. */
export class ReadWriteLock {
    /**
     * Not public: use `client.rwlock`.
     * @param {Lock} read
     * @param {Lock} write
     */
    constructor(read: Lock, write: Lock);
    /**
     * The lock for readers.
     * @readonly
     * @type {Lock}
     */
    readonly read: Lock;
    /**
     * The lock for a writer.
     * @readonly
     * @type {Lock}
     */
    readonly write: Lock;
    /**
     * Shorthand for `read.acquire`. Release the grant to stop reading.
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant>}
     */
    acquireRead(options?: AcquireOptions): Promise<Grant>;
    /**
     * Shorthand for `write.acquire`. Release the grant to stop writing.
     * @param {AcquireOptions} [options]
     * @returns {Promise<Grant>}
     */
    acquireWrite(options?: AcquireOptions): Promise<Grant>;
    /**
     * Reports whether any reader or writer holds the lock: see `Lock.isLocked`.
     * @returns {Promise<boolean>}
     */
    isLocked(): Promise<boolean>;
}
import type { AcquireOptions } from './acquire.js';
import { Grant } from "./grant.js";
import type { Core } from './core.js';
import type { Target } from './acquire.js';
