// lockd/node-cron: makes each of node-cron's distributed tasks a job.
'use strict';

const { Client } = require('./client.js');
const { InvalidError } = require('./errors.js');
const { Job, TERMS } = require('./job.js');
const { Firing } = require('./node-cron-firing.js');
const { LIMITS } = require('./protocol.js');
const { messageOf, timers, warn } = require('./runtime.js');
const { quote } = require('./text.js');
const { validateOptions } = require('./validate.js');

/** @import { Grant } from './grant.js' */
/** @import { JobOptions } from './job.js' */
/** @import { CronContext, CronTask } from './node-cron-firing.js' */

/** node-cron has no event for a new task, so the coordinator polls. In milliseconds. */
const POLL_INTERVAL = 1000;

/** A key is the task's name, which can have colons, and the scheduled time. */
const KEY = /^(.*):(\d{4}-\d\d-\d\dT[\d:.]+Z)$/s;

/**
 * A RunCoordinator for node-cron 4.6 or later. A job has its task's name, pattern and time zone.
 * The coordinator declares it within about a second of the task's start.
 *
 * Experimental: it can change or be removed in a minor release.
 *
 * @example
 * cron.setRunCoordinator(new LockdCoordinator(client, cron));
 * cron.schedule('0 3 * * *', report, { name: 'report', distributed: true });
 */
class LockdCoordinator {
  #core;
  #cron;
  #jobs;
  /**
   * By node-cron's key, or a symbol for `catchUp`.
   * @type {Map<string | symbol, Firing>}
   */
  #firings = new Map();
  /** @type {WeakSet<CronTask>} */
  #declared = new WeakSet();
  #timer;

  /**
   * @param {Client} client
   * @param {{ getTasks(): Map<string, CronTask> }} cron The module that schedules the tasks.
   * @param {Record<string, Omit<JobOptions, 'signal'>>} [jobs] Further options, by the task's name.
   * @throws {InvalidError} An argument is wrong.
   */
  constructor(client, cron, jobs = {}) {
    if (!(client instanceof Client) || typeof cron?.getTasks !== 'function') {
      throw new InvalidError('LockdCoordinator needs a client and the node-cron module');
    }
    this.#core = Client.coreOf(client);
    this.#cron = cron;
    this.#jobs = new Map(Object.entries(jobs));
    this.#jobs.forEach(options => validateOptions(options, TERMS));
    this.#timer = timers.setInterval(() => this.#declareNewTasks(), POLL_INTERVAL).unref();
  }

  /**
   * For node-cron. Resolves to whether this process runs the slot, and has the errors of a job's
   * tick, which node-cron logs. The client renews the lock, so `distributedLease` has no effect.
   * @param {string} key
   * @returns {Promise<boolean>}
   */
  async shouldRun(key) {
    const [, name, time] = KEY.exec(key) ?? [];
    const task = this.#taskNamed(name);
    if (this.#firings.has(key)) {
      return false; // the clock has jumped back, and this process still runs the slot
    }
    return this.#tick(task, key, Date.parse(time)).catch(error => {
      if (task.forkProcess) {
        warn(messageOf(error)); // node-cron logs it only for other tasks
      }
      throw error;
    });
  }

  /**
   * Ticks like a job's `catchUp`, and executes the started task if its slot is due. Call it at
   * startup without awaiting it: it waits behind a run that a deployment might yet stop, until the
   * task is stopped or the client closed. It resolves once its own run is reported, and never
   * rejects: a tick's error becomes a process warning.
   * @param {CronTask} task
   * @returns {Promise<void>}
   */
  async catchUp(task) {
    const key = Symbol();
    try {
      await task.startPromise;
      if (!this.#coordinates(task)) {
        throw new InvalidError('catchUp needs a started, distributed task of this coordinator');
      }
      this.#taskNamed(task.name);
      await new Promise((resolve, reject) => {
        // A firing ends just before its tick rejects, and that error must win.
        this.#tick(task, key, undefined, () => timers.setImmediate(resolve))
          // The task's events end the run. The promise never settles if a background task exits.
          .then(isDue => isDue && task.execute().catch(() => this.#firings.get(key)?.complete()))
          .catch(reject);
      });
    } catch (error) {
      warn(messageOf(error));
    }
  }

  /**
   * For node-cron. Resolves once the run is reported. It never rejects: a lost lock or an
   * unconfirmed result becomes a process warning.
   * @param {string} key
   * @returns {Promise<void>}
   */
  async onComplete(key) {
    await this.#firings.get(key)?.complete();
  }

  /**
   * Returns the grant of a running task, or undefined under `task.execute()`, which takes no lock.
   * @param {CronContext} context What node-cron passes to the task's function.
   * @returns {Grant | undefined}
   */
  grant(context) {
    return [...this.#firings.values()].find(firing => firing.matches(context))?.grant;
  }

  /**
   * Resolves to whether the task must run.
   * @param {CronTask} task
   * @param {string | symbol} key
   * @param {number | undefined} time
   * @param {() => void} [onEnd]
   */
  async #tick(task, key, time, onEnd) {
    const stop = new AbortController();
    const job = new Job(this.#core, { ...this.#optionsOf(task), signal: stop.signal });
    job.declare(String(task.name));
    const firing = new Firing(task, time, stop, () => {
      this.#firings.delete(key);
      onEnd?.();
    });
    this.#firings.set(key, firing);
    return firing.start(job, String(task.name));
  }

  #declareNewTasks() {
    if (this.#core.isClosed) {
      timers.clearInterval(this.#timer);
      return;
    }
    for (const task of this.#cron.getTasks().values()) {
      if (this.#declared.has(task) || !this.#coordinates(task)) {
        continue;
      }
      this.#declared.add(task);
      try {
        new Job(this.#core, this.#optionsOf(task)).declare(String(task.name));
        this.#taskNamed(task.name);
      } catch (error) {
        warn(`the task ${quote(task.name)} cannot run: ${messageOf(error)}`);
      }
    }
  }

  /**
   * Reports whether the task is started, and asks this coordinator.
   * @param {CronTask} task
   */
  #coordinates(task) {
    const isStarted = ['idle', 'running'].includes(task.getStatus());
    return isStarted && (task.runner ?? task).runCoordinator === this;
  }

  /** @param {string | undefined} name */
  #taskNamed(name) {
    const tasks = [...this.#cron.getTasks().values()].filter(task => task.name === name);
    if (tasks.length !== 1) {
      throw new InvalidError(
        `${tasks.length} tasks are named ${quote(name)}: give each its own name`,
      );
    }
    return tasks[0];
  }

  /**
   * @param {CronTask} task
   * @returns {JobOptions}
   */
  #optionsOf(task) {
    const {
      schedule = patternOf(task),
      tz = task.timeMatcher?.timezone || undefined,
      days = 'both',
      ...rest
    } = this.#jobs.get(String(task.name)) ?? {};
    if (!tz && !task.timeMatcher) {
      throw new InvalidError(
        `cannot read the time zone of the task ${quote(task.name)}: set its tz`,
      );
    }
    return { schedule, tz, days, ...rest };
  }
}

/**
 * No request can carry a pattern that is too long. The cluster rejects the substitute, so that
 * `lockd jobs` shows the job and the cause.
 * @param {CronTask} task
 */
function patternOf(task) {
  const pattern = task.getPattern();
  return pattern.length > LIMITS.scheduleSize ? `(over ${LIMITS.scheduleSize} bytes)` : pattern;
}

module.exports = { LockdCoordinator };
