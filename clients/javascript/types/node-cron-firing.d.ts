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
 * A task. node-cron does not declare `timeMatcher`, or a background task's `forkProcess`.
 */
export type CronTask = Emitter & {
    name?: string;
    getPattern(): string;
    timeMatcher?: {
        timezone?: string;
    };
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
 * A task. node-cron does not declare `timeMatcher`, or a background task's `forkProcess`.
 * @typedef {Emitter & {
 *   name?: string,
 *   getPattern(): string,
 *   timeMatcher?: { timezone?: string },
 *   forkProcess?: Emitter,
 * }} CronTask
 */
/** One scheduled time of a task, from `shouldRun` until its run is reported. */
export class Firing {
    /**
     * @param {CronTask} task
     * @param {number} time The scheduled Unix time, in milliseconds.
     * @param {AbortController} stop Ends the job's wait for its lock.
     * @param {() => void} onEnd
     */
    constructor(task: CronTask, time: number, stop: AbortController, onEnd: () => void);
    get grant(): import("./grant.js").Grant | undefined;
    /**
     * Ticks, and resolves to whether the task must run.
     * @param {Job} job
     */
    start(job: Job): Promise<boolean>;
    complete(): Promise<void> | undefined;
    /** @param {CronContext} context */
    matches({ execution }: CronContext): boolean;
    #private;
}
import type { Job } from './job.js';
