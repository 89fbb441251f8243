/** @import { RunEnd } from './protocol.js' */
/** @import { Reports } from './reports.js' */
/** One execution of a job, from its grant until its result is reported. */
export class Run {
    /**
     * @param {string} name The job's.
     * @param {Grant} grant
     * @param {Reports} reports
     */
    constructor(name: string, grant: Grant, reports: Reports);
    /** @readonly */
    readonly grant: Grant;
    /**
     * Records the result, and releases the lock. It rejects if the grant had ended, like `lock.run`.
     * @param {RunEnd['result']} result
     * @param {{ cause: unknown }} [failure] Carries the exception, if any.
     */
    finish(result: RunEnd["result"], failure?: {
        cause: unknown;
    }): Promise<void>;
    /**
     * Finishes a run whose function has thrown.
     * @param {any} cause
     * @param {AbortSignal} [stop] The application's request to stop.
     */
    fail(cause: any, stop?: AbortSignal): Promise<void>;
    #private;
}
import { Grant } from "./grant.js";
import type { RunEnd } from './protocol.js';
import type { Reports } from './reports.js';
