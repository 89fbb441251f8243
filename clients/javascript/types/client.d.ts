export type LockOptions = {
    /**
     * A grant is lost this many milliseconds after it was granted, unless
     * you extend it. It must exceed a tenth of the TTL, and 200.
     */
    maxHold?: number | undefined;
    /**
     * The lock stays unavailable for this many milliseconds after it was
     * granted, even if the holder releases it or dies. It must not exceed `maxHold`.
     */
    minHold?: number | undefined;
    /**
     * The person or pipeline for which the lock is held, for listings.
     */
    who?: string | undefined;
    /**
     * The reason for the hold, for listings.
     */
    why?: string | undefined;
};
/**
 * A connection to a lockd cluster. Create one per process: it connects on first use, renews its
 * locks and fails over between nodes.
 *
 * A lock's name has 1 to 512 bytes. A wrong argument to any method throws InvalidError.
 *
 * @example
 * const client = new Client('127.0.0.1:7600');
 * await client.lock('nightly').run(grant => report(grant.token));
 * await client.close();
 */
export class Client {
    /**
     * Not public. Returns the client's core, for adapters.
     * @param {Client} client
     */
    static coreOf(client: Client): Core;
    /**
     * Arguments override the `LOCKD_*` variables, which override the client configuration file.
     * It reads that file synchronously, like `require`, to report a mistake at the program's start.
     * No later call blocks the event loop.
     * @param {string | readonly string[]} [endpoints] The nodes, as HOST:PORT.
     * @param {ClientOptions} [options]
     * @throws {InvalidError} An argument or the configuration is wrong.
     */
    constructor(endpoints?: string | readonly string[], options?: ClientOptions);
    /**
     * Returns a lock that one holder has at a time.
     * @param {string} name
     * @param {LockOptions} [options]
     * @returns {Lock}
     */
    lock(name: string, options?: LockOptions): Lock;
    /**
     * Returns a read-write lock. Its writers and `lock(name)` are the same.
     * @param {string} name
     * @param {LockOptions} [options]
     * @returns {ReadWriteLock}
     */
    rwlock(name: string, options?: LockOptions): ReadWriteLock;
    /**
     * Returns a lock whose acquires each take `permits` of a semaphore, or one by default.
     * @param {string} name
     * @param {number} limit How many permits there are. The lowest limit among the holders applies.
     * @param {LockOptions & { permits?: number }} [options]
     * @returns {Lock}
     */
    semaphore(name: string, limit: number, options?: LockOptions & {
        permits?: number;
    }): Lock;
    /**
     * Returns an election, in which candidates lead in the order of their campaigns.
     * @param {string} name
     * @param {string} candidate What `leader` reports while this one leads: at most 128 bytes.
     * @param {Pick<LockOptions, 'maxHold' | 'minHold'>} [options]
     * @returns {Election}
     */
    election(name: string, candidate: string, options?: Pick<LockOptions, "maxHold" | "minHold">): Election;
    /**
     * Returns a function for a scheduler to call on every replica. If the current slot is due, it
     * calls `work` under the job's lock, records the outcome, and settles as `lock.run` would.
     * It resolves to undefined if the slot is done, claimed by another tick, skipped behind a run
     * within its `maxRun`, or older than the job. The client declares the job in the background.
     *
     * The function rejects with NotAcquiredError if the slot's window or attempts end without a
     * success, and with InvalidError if the cluster rejects the schedule or the clock, or the slot
     * was used for other arguments or, in this client, by another function. A rejection that no code
     * awaits becomes a process warning. So does a result that no node confirms in time: the slot
     * might then run again.
     * @template {unknown[]} Args
     * @template Value
     * @template {JobOptions} [Options=JobOptions]
     * @param {string | ((...args: any[]) => string)} name A function builds the name from each call's
     *   arguments, of which only plain data is then compared. The cluster knows such a job from its
     *   first tick.
     * @param {Options & Record<Exclude<keyof Options, keyof JobOptions>, never>} options
     * @param {(
     *   grant: Options extends { schedule: string } ? ScheduledGrant : Grant,
     *   ...args: Args
     * ) => Value} work Also gets the scheduler's arguments.
     * @returns {JobFunction<Args, Awaited<Value>>}
     */
    job<Args extends unknown[], Value, Options extends JobOptions = JobOptions>(name: string | ((...args: any[]) => string), options: Options & Record<Exclude<keyof Options, keyof JobOptions>, never>, work: (grant: Options extends {
        schedule: string;
    } ? ScheduledGrant : Grant, ...args: Args) => Value): JobFunction<Args, Awaited<Value>>;
    /**
     * Ends all grants, and rejects pending and later calls with ClosedError. It never rejects itself:
     * if no node responds within the client's timeout, the locks stay held for up to the TTL.
     * It waits up to 2 s for the functions of running jobs to end, and then for their results. If one
     * runs on, the client keeps renewing all its locks until that function ends.
     * @returns {Promise<void>}
     */
    close(): Promise<void>;
    /**
     * Closes the client at the end of an `await using` block.
     * @returns {Promise<void>}
     */
    [Symbol.asyncDispose](): Promise<void>;
    #private;
}
import { Lock } from "./lock.js";
import { ReadWriteLock } from "./lock.js";
import { Election } from "./lock.js";
import type { JobOptions } from './job.js';
import type { ScheduledGrant } from './job.js';
import type { Grant } from './grant.js';
import type { JobFunction } from './job.js';
import { Core } from "./core.js";
import type { ClientOptions } from './settings.js';
