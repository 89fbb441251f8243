/** @import { JobSpec, RunEnd } from './protocol.js' */
/** @import { Reports } from './reports.js' */
/** One execution of a job, from its grant until its result is reported. */
export class Run {
    /**
     * @param {JobSpec} spec
     * @param {Grant} grant
     * @param {Reports} reports
     */
    constructor(spec: JobSpec, grant: Grant, reports: Reports);
    /** @readonly */
    readonly grant: Grant;
    /**
     * Whether the slot's window has ended, on the clock that chose the slot. The cluster cannot tell,
     * because machine time stops during an outage. Read it immediately before the work: even a
     * promise's continuation can wait behind another job's function.
     */
    get isTooLate(): boolean;
    /**
     * Finishes a run that is too late.
     * @returns {Promise<never>}
     */
    rejectAsLate(): Promise<never>;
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
/**
 * @param {string} name A job's.
 * @param {string} problem
 */
export function describe(name: string, problem: string): string;
import { Grant } from "./grant.js";
import type { RunEnd } from './protocol.js';
import type { JobSpec } from './protocol.js';
import type { Reports } from './reports.js';
