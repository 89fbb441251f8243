/**
 * The result of one successful acquire. It ends when you release it, or it is lost. A grant that
 * has ended never becomes valid again.
 */
export class Grant {
    /**
     * Not public. Releases a grant whose work has ended. A release that continues in the background
     * is no failure here: the work ran under the lock, and an error would make callers repeat it.
     * @param {Grant} grant
     * @param {{ cause: unknown }} [errorOptions] Carries the work's exception, if any.
     */
    static releaseAfterWork(grant: Grant, errorOptions?: {
        cause: unknown;
    }): Promise<void>;
    /**
     * Not public. Returns the grant's ID if it is valid and belongs to the session.
     * @param {Session} session
     * @param {Grant} grant
     */
    static idIn(session: Session, grant: Grant): string | undefined;
    /**
     * Not public. Returns why the grant has ended, if it has.
     * @param {Grant} grant
     */
    static endOf(grant: Grant): Result | undefined;
    /**
     * Not public. Returns what a job needs to report its run.
     * @param {Grant} grant
     */
    static stateOf(grant: Grant): {
        session: Session;
        hold: Hold;
    };
    /**
     * Not public. Sets the function to call at the first release, even of a lost grant.
     * @param {Grant} grant
     * @param {() => void} listener
     */
    static onRelease(grant: Grant, listener: () => void): void;
    /**
     * Not public: acquire a lock to get a grant.
     * @param {Session} session
     * @param {Hold} hold
     * @param {LockSpec[]} locks
     */
    constructor(session: Session, hold: Hold, locks: LockSpec[]);
    /**
     * The fencing token of the first lock, which is higher than any earlier holder's. Send it with
     * every write, so that the resource can reject an older one.
     * @readonly
     * @type {bigint}
     */
    readonly token: bigint;
    /**
     * The fencing token of each lock, by name.
     * @returns {Readonly<Record<string, bigint>>}
     */
    get tokens(): Readonly<Record<string, bigint>>;
    /**
     * The scheduled time for which the grant runs a job, or undefined without a schedule. A retry has
     * the same slot, so it can serve as an idempotency key.
     * @returns {Date | undefined}
     */
    get slot(): Date | undefined;
    /**
     * Aborts when the grant ends, with the error that `check` then throws. Reading it consults the
     * clock, but a signal that you stored earlier cannot abort while the event loop is blocked.
     * @returns {AbortSignal}
     */
    get signal(): AbortSignal;
    /**
     * Aborts once another request waits for one of the locks, or an operator asks for it. You can
     * then release at a convenient point, but need not. It does not abort when the grant ends.
     * A semaphore asks only as many holders as its waiters need.
     *
     * The first read subscribes in the background, and also reports a request that already waits.
     * @returns {AbortSignal}
     */
    get wanted(): AbortSignal;
    /**
     * Reads the clock, and throws unless the lock is certainly still held. It needs no network, so
     * call it before each step of your work.
     * @returns {void}
     * @throws {LockLostError} Another client might hold the lock.
     * @throws {NotHeldError | ClosedError} You have released the grant, or closed the client.
     */
    check(): void;
    /**
     * Moves the end of the max hold, but never to an earlier time. Without a max hold, it has no
     * effect. On success the grant is valid.
     * @param {number} maxHold Milliseconds from now.
     * @returns {Promise<void>}
     * @throws {LockLostError | NotHeldError | ClosedError} The grant has ended.
     * @throws {UnavailableError} The outcome is unknown. The client keeps the earlier end.
     */
    extend(maxHold: number): Promise<void>;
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
     * @throws {LockdError} With the code `mode_conflict` or `kind_conflict` if the grant is not
     *   exclusive, and `limit` if the cluster has no room for the value.
     */
    store(value: string | Uint8Array, name?: string): Promise<void>;
    /**
     * Ends the grant, and resolves once the cluster has confirmed it. Whatever the outcome, the
     * grant is no longer valid. A second call does nothing, and neither does one after
     * `client.close()`.
     * @returns {Promise<void>}
     * @throws {LockLostError} The grant had been lost, so another holder might have run concurrently.
     * @throws {UnavailableError} The outcome is unknown. The client keeps trying in the background.
     */
    release(): Promise<void>;
    /**
     * Releases the grant at the end of an `await using` block, with the errors of `lock.run`.
     * @returns {Promise<void>}
     */
    [Symbol.asyncDispose](): Promise<void>;
    #private;
}
import type { Session } from './session.js';
import type { Result } from './protocol.js';
import type { Hold } from './holds.js';
import type { LockSpec } from './protocol.js';
