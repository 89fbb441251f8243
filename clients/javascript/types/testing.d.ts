/** @import { Network } from './cluster.js' */
/** @import { RecordedRun } from './fake/jobs.js' */
/** @import { ClientOptions } from './settings.js' */
/**
 * A cluster that needs no server, socket or configuration file. Its clients are real ones.
 *
 * Timeouts, max holds and min holds follow the global `setTimeout`, so fake timers can advance
 * them. Leases follow real time, so advancing fake timers never ends one.
 *
 * @example
 * const cluster = new FakeCluster();
 * const grant = await cluster.client().lock('nightly').acquire();
 * cluster.revoke('nightly');
 * grant.check(); // throws LockLostError
 */
export class FakeCluster {
    /**
     * Returns a new client, which stands for another process.
     * @param {ClientOptions} [options] Credentials and `config` are ignored.
     * @returns {Client}
     */
    client(options?: ClientOptions): Client;
    /**
     * Closes all of the cluster's clients, so that their timers do not outlive the test.
     * @returns {Promise<void>}
     */
    close(): Promise<void>;
    /**
     * Makes the lock's holders lose it, as when an operator forces its release, and ends a min hold.
     * When it returns, their `check` throws and their signals have aborted. Waiters are next.
     * @param {string} name
     * @returns {void}
     */
    revoke(name: string): void;
    /**
     * Returns how many grants hold the lock. A min hold that has outlasted its grant counts as one.
     * @param {string} name
     * @returns {number}
     */
    holders(name: string): number;
    /**
     * Returns how many acquires wait for the lock.
     * @param {string} name
     * @returns {number}
     */
    waiters(name: string): number;
    /**
     * Makes a job due again. The fake evaluates no schedule, so a job has one slot until this call.
     * A tick that still waits for its lock rejects with NotAcquiredError.
     * @param {string} name
     * @returns {void}
     */
    nextSlot(name: string): void;
    /**
     * Returns a job's runs, oldest first.
     * @param {string} name
     * @returns {RecordedRun[]}
     */
    runs(name: string): RecordedRun[];
    #private;
}
import type { ClientOptions } from './settings.js';
import { Client } from "./client.js";
import type { RecordedRun } from './fake/jobs.js';
