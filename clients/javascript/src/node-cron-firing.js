// node-cron's `onComplete` has no result, and does not always come: see
// test/external/findings/node-cron-omits-oncomplete.sh. So the task's events end a run, and only
// `execution:finished` for that very execution is a success.
'use strict';

const { InvalidError } = require('./errors.js');
const { describe } = require('./run.js');
const { messageOf, timers, warn } = require('./runtime.js');
const { quote } = require('./text.js');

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
class Firing {
  #task;
  #time;
  #stop;
  #cleanups;
  /** @type {Run | undefined} */
  #run;
  /** @type {CronContext['execution']} */
  #execution;
  /** @type {Promise<void> | undefined} */
  #ending;

  /**
   * @param {CronTask} task
   * @param {number | undefined} time The scheduled Unix time in milliseconds, or undefined if the
   *   coordinator executes the task itself.
   * @param {AbortController} stop Ends the job's wait for its lock.
   * @param {() => void} onEnd
   */
  constructor(task, time, stop, onEnd) {
    this.#task = task;
    this.#time = time;
    this.#stop = stop;
    this.#cleanups = [onEnd];
    this.#watchExecution();
    if (task.forkProcess) {
      this.#watchBackground(task.forkProcess);
    } else {
      this.#watchInline();
    }
  }

  get grant() {
    return this.#run?.grant;
  }

  /**
   * Ticks, and resolves to whether the task must run.
   * @param {Job} job
   * @param {string} name
   */
  async start(job, name) {
    const { signal } = this.#stop;
    try {
      // The task gets the scheduled time as its date, so a late timer must not claim the next slot.
      this.#run = await job.start(name, { time: this.#time, catchUp: this.#time === undefined });
    } catch (error) {
      if (error !== signal.reason) {
        this.#cleanUp();
        throw error;
      }
    }
    if (!this.#run) {
      this.#cleanUp();
      return false;
    }
    if (signal.aborted) {
      await this.#end(run => run.finish('stopped'));
      return false;
    }
    if (this.#run.isTooLate) {
      const rejection = this.#run.rejectAsLate();
      await this.#end(() => rejection.catch(() => {}));
      return rejection;
    }
    const { slot } = this.#run.grant;
    if (this.#time !== undefined && slot?.getTime() !== this.#time) {
      const cause = new InvalidError(
        `the task ${quote(this.#task.name)} fired for ${new Date(this.#time).toISOString()}, but its ` +
          `job's slot is ${slot?.toISOString()}: unless an outage delayed it, correct the schedule`,
      );
      await this.#end(run => run.finish('not_started', { cause }));
      throw cause;
    }
    return true;
  }

  complete() {
    return this.#end(run => run.fail('node-cron completed the task without a result'));
  }

  /** @param {CronContext} context */
  matches({ execution }) {
    return execution !== undefined && execution.id === this.#execution?.id;
  }

  #watchExecution() {
    this.#on(this.#task, 'task:stopped', () => this.#stop.abort());
    this.#on(this.#task, 'execution:started', ({ date, execution }) => {
      const isOwn =
        this.#time === undefined
          ? execution?.reason === 'invoked' && this.#run
          : execution?.reason === 'scheduled' && date.getTime() === this.#time;
      if (isOwn) {
        this.#execution ??= execution;
      }
    });
    this.#on(this.#task, 'execution:finished', context => {
      if (this.matches(context)) {
        this.#end(run => run.finish('ok'));
      }
    });
    this.#on(this.#task, 'execution:failed', context => {
      if (this.matches(context)) {
        this.#end(run => run.fail(context.execution?.error));
      }
    });
  }

  /** A stop during `maxRandomDelay` drops the execution, but a running function continues. */
  #watchInline() {
    this.#on(this.#task, 'task:stopped', () => {
      timers.setImmediate(() => {
        if (!this.#execution?.startedAt) {
          this.#end(run => run.finish('stopped'));
        }
      });
    });
  }

  /** @param {Emitter} child The task's process. It waits only 5 s for `shouldRun`. */
  #watchBackground(child) {
    this.#on(this.#task, 'execution:skipped', ({ date }) => {
      if (date.getTime() === this.#time) {
        this.#stop.abort();
        const cause = 'node-cron did not wait for the lock, and has skipped the slot';
        this.#warn(cause);
        this.#end(run => run.finish('not_started', { cause }));
      }
    });
    this.#on(child, 'close', () => {
      const wasStopped = this.#stop.signal.aborted;
      this.#stop.abort();
      this.#end(run =>
        wasStopped ? run.finish('stopped') : run.fail("the task's process exited"),
      );
    });
  }

  /**
   * Ends the run, unless there is none or it has ended.
   * @param {(run: Run) => Promise<void>} finish
   */
  #end(finish) {
    if (this.#run) {
      this.#ending ??= finish(this.#run)
        .catch(error => this.#warn(messageOf(error)))
        .finally(() => this.#cleanUp());
    }
    return this.#ending;
  }

  /**
   * @param {Emitter} emitter
   * @param {string} event
   * @param {Listener} listener
   */
  #on(emitter, event, listener) {
    emitter.on(event, listener);
    this.#cleanups.push(() => emitter.off(event, listener));
  }

  #cleanUp() {
    this.#cleanups.forEach(cleanUp => cleanUp());
  }

  /** @param {string} problem */
  #warn(problem) {
    warn(describe(String(this.#task.name), problem));
  }
}

module.exports = { Firing };
