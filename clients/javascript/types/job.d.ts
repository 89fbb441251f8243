export type JobOptions = {
    /**
     * A cron expression with five fields, or six with the second first,
     * or an interval such as `@every 15m`. Without one, every call runs and is recorded.
     */
    schedule?: string | undefined;
    /**
     * The schedule's IANA time zone. The default is the host's.
     */
    tz?: string | undefined;
    /**
     * How long after its time a slot can start, in milliseconds, but never
     * beyond the next slot. The default is half the time until then, from 2 minutes to 3 hours, or
     * all of an interval.
     */
    within?: number | undefined;
    /**
     * The job's previous schedule. Without it, a new one is rejected.
     */
    replaces?: string | undefined;
    /**
     * The lock's name. The default is the job's.
     */
    lock?: string | undefined;
    /**
     * A run that takes more milliseconds is shown as hung, but not ended.
     */
    maxRun?: number | undefined;
    /**
     * Makes waiting and later calls reject with its reason. A run that
     * throws that reason is recorded as stopped, which is not a failure.
     */
    signal?: AbortSignal | undefined;
};
/**
 * What `client.job` returns. `force` runs even if the slot has succeeded or its window has ended.
 */
export type JobFunction<Args extends unknown[] = [], Value = unknown> = {
    (...args: Args): Promise<Value | undefined>;
    force(...args: Args): Promise<Value>;
};
/** A job's validated options. It has no state. */
export class Job {
    /**
     * @param {Core} core
     * @param {string} name
     * @param {JobOptions} options
     */
    constructor(core: Core, name: string, options: JobOptions);
    /**
     * @template {unknown[]} Args
     * @template Value
     * @param {(grant: Grant, ...args: Args) => Value} work
     * @returns {JobFunction<Args, Awaited<Value>>}
     */
    wrap<Args extends unknown[], Value>(work: (grant: Grant, ...args: Args) => Value): JobFunction<Args, Awaited<Value>>;
    /**
     * Ticks, and resolves to a run that the caller must finish, or to undefined if none is due.
     * @param {{ force?: boolean, time?: number }} options `time` replaces the wall clock.
     */
    start({ force, time }: {
        force?: boolean;
        time?: number;
    }): Promise<Run | undefined>;
    #private;
}
import { Grant } from "./grant.js";
import { Run } from "./run.js";
import type { Core } from './core.js';
