export type CronContext = {
    date: Date;
    execution?: {
        id: string;
        reason: string;
        startedAt?: Date;
        error?: unknown;
    } | undefined;
};
export type Listener = (context: CronContext) => void;
export type Emitter = Record<"on" | "off", (event: any, listener: Listener) => void>;
/**
 * A task. node-cron does not declare the members that follow `execute`.
 */
export type CronTask = Emitter & {
    name?: string;
    getPattern(): string;
    getStatus(): string;
    execute(): Promise<unknown>;
    timeMatcher?: {
        timezone?: string;
    };
    runner?: {
        runCoordinator?: unknown;
    };
    runCoordinator?: unknown;
    startPromise?: Promise<void>;
    forkProcess?: Emitter;
};
/** @import { Job } from './job.js' */
/** @import { Run } from './run.js' */
/**
 * @typedef {object} CronContext
 * @property {Date} date
 * @property {{ id: string, reason: string, startedAt?: Date, error?: unknown }} [execution]
 */
/** @typedef {(context: CronContext) => void} Listener */
/** @typedef {Record<'on' | 'off', (event: any, listener: Listener) => void>} Emitter */
/**
 * A task. node-cron does not declare the members that follow `execute`.
 * @typedef {Emitter & {
 *   name?: string,
 *   getPattern(): string,
 *   getStatus(): string,
 *   execute(): Promise<unknown>,
 *   timeMatcher?: { timezone?: string },
 *   runner?: { runCoordinator?: unknown },
 *   runCoordinator?: unknown,
 *   startPromise?: Promise<void>,
 *   forkProcess?: Emitter,
 * }} CronTask
 */
/** One tick of a task, until its run is reported. */
export class Firing {
    /**
     * @param {CronTask} task
     * @param {number | undefined} time The scheduled Unix time in milliseconds, or undefined if the
     *   coordinator executes the task itself.
     * @param {AbortController} stop Ends the job's wait for its lock.
     * @param {() => void} onEnd
     */
    constructor(task: CronTask, time: number | undefined, stop: AbortController, onEnd: () => void);
    get grant(): import("./grant.js").Grant | undefined;
    /**
     * Ticks, and resolves to whether the task must run.
     * @param {Job} job
     * @param {string} name
     */
    start(job: Job, name: string): Promise<boolean>;
    complete(): Promise<void> | undefined;
    /** @param {CronContext} context */
    matches({ execution }: CronContext): boolean;
    #private;
}
import type { Job } from './job.js';
