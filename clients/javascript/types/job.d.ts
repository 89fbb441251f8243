export type JobOptions = {
    /**
     * A cron expression with five fields, or six with the second first,
     * or an interval such as `@every 15m`. Without one, every call runs and is recorded.
     */
    schedule?: string | undefined;
    /**
     * The schedule's time zone, as Intl accepts it. The default is the
     * process's.
     */
    tz?: string | undefined;
    /**
     * Which must match if the schedule restricts both the day of
     * the month and the weekday. Schedulers differ, so such a schedule is rejected without it.
     */
    days?: "either" | "both" | undefined;
    /**
     * How long after its time a slot can start, in milliseconds, but never
     * beyond the next slot. The default is half the time until then, from 2 minutes to 3 hours, or
     * all of an interval.
     */
    within?: number | undefined;
    /**
     * How often a slot's function can be started, from 1 to 255. 1 means
     * at most once. By default, every tick in the window retries a slot until it succeeds.
     */
    attempts?: number | undefined;
    /**
     * The lock's name. The default is the job's.
     */
    lock?: string | undefined;
    /**
     * A run that takes more milliseconds is shown as hung, but not ended.
     * Until then, it makes later slots skipped instead of late.
     */
    maxRun?: number | undefined;
    /**
     * Makes waiting and later calls reject with its reason. A run that
     * throws that reason is recorded as stopped, which is not a failure.
     */
    signal?: AbortSignal | undefined;
};
/**
 * The grant of a job that has a schedule.
 */
export type ScheduledGrant = Grant & {
    readonly slot: Date;
};
/**
 * What `client.job` returns. `force` runs even if the slot has succeeded or its window has ended.
 *
 * `catchUp` is the tick for a program's start, and needs a schedule. It runs no slot from before
 * the job had its schedule. It waits behind a run in progress, at most until the window ends, and
 * takes over unless that succeeds. During an outage, it warns once and keeps trying. If the client
 * closes during either wait, it resolves to undefined.
 */
export type JobFunction<Args extends unknown[] = [], Value = unknown> = {
    (...args: Args): Promise<Value | undefined>;
    force(...args: Args): Promise<Value>;
    catchUp(...args: Args): Promise<Value | undefined>;
};
/**
 * One call of a job.
 */
export type TickOptions = {
    force?: boolean | undefined;
    catchUp?: boolean | undefined;
    /**
     * The function of a JobFunction. An adapter has none.
     */
    work?: Function | undefined;
    /**
     * The arguments that distinguish its work.
     */
    args?: unknown[] | undefined;
    /**
     * Whether the name says which objects the work is for.
     */
    isNameBuilt?: boolean | undefined;
    /**
     * The Unix time in milliseconds for which a scheduler has just fired.
     */
    time?: number | undefined;
};
/** A job's validated options. It has no state. */
export class Job {
    /**
     * @param {Core} core
     * @param {JobOptions} options
     */
    constructor(core: Core, options: JobOptions);
    /**
     * Makes the job known to the cluster in the background, if it has a schedule.
     * @param {string} name
     */
    declare(name: string): void;
    /**
     * @template {unknown[]} Args
     * @template Value
     * @param {string | ((...args: Args) => string)} name
     * @param {(grant: any, ...args: Args) => Value} work
     * @returns {JobFunction<Args, Awaited<Value>>}
     */
    wrap<Args extends unknown[], Value>(name: string | ((...args: Args) => string), work: (grant: any, ...args: Args) => Value): JobFunction<Args, Awaited<Value>>;
    /**
     * Ticks, and resolves to a run that the caller must finish, or to undefined if none is due.
     * @param {string} name
     * @param {TickOptions} options
     */
    start(name: string, { force, catchUp, work, args, isNameBuilt, time }: TickOptions): Promise<Run | undefined>;
    #private;
}
/** All options but `signal`. */
export const TERMS: string[];
import { Grant } from "./grant.js";
import { Run } from "./run.js";
import type { Core } from './core.js';
