/**
 * A RunCoordinator for node-cron 4.6 or later. A job has its task's name, pattern and time zone.
 * The coordinator declares it within about a second of the task's start.
 *
 * @example
 * cron.setRunCoordinator(new LockdCoordinator(client, cron));
 * cron.schedule('0 3 * * *', report, { name: 'report', distributed: true });
 */
export class LockdCoordinator {
    /**
     * @param {Client} client
     * @param {{ getTasks(): Map<string, CronTask> }} cron The module that schedules the tasks.
     * @param {Record<string, Omit<JobOptions, 'signal'>>} [jobs] Further options, by the task's name.
     * @throws {InvalidError} An argument is wrong.
     */
    constructor(client: Client, cron: {
        getTasks(): Map<string, CronTask>;
    }, jobs?: Record<string, Omit<JobOptions, "signal">>);
    /**
     * For node-cron. Resolves to whether this process runs the slot, and has the errors of a job's
     * tick, which node-cron logs. The client renews the lock, so `distributedLease` has no effect.
     * @param {string} key
     * @returns {Promise<boolean>}
     */
    shouldRun(key: string): Promise<boolean>;
    /**
     * Ticks like a job's `catchUp`, and executes the started task if its slot is due. Call it at
     * startup without awaiting it: it waits behind a run that a deployment might yet stop, until the
     * task is stopped or the client closed. It resolves once its own run is reported, and never
     * rejects: a tick's error becomes a process warning.
     * @param {CronTask} task
     * @returns {Promise<void>}
     */
    catchUp(task: CronTask): Promise<void>;
    /**
     * For node-cron. Resolves once the run is reported. It never rejects: a lost lock or an
     * unconfirmed result becomes a process warning.
     * @param {string} key
     * @returns {Promise<void>}
     */
    onComplete(key: string): Promise<void>;
    /**
     * Returns the grant of a running task, or undefined under `task.execute()`, which takes no lock.
     * @param {CronContext} context What node-cron passes to the task's function.
     * @returns {Grant | undefined}
     */
    grant(context: CronContext): Grant | undefined;
    #private;
}
import type { CronTask } from './node-cron-firing.js';
import type { CronContext } from './node-cron-firing.js';
import type { Grant } from './grant.js';
import { Client } from "./client.js";
import type { JobOptions } from './job.js';
