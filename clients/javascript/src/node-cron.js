// lockd/node-cron: makes each of node-cron's distributed tasks a job.
'use strict';

const { Client } = require('./client.js');
const { InvalidError } = require('./errors.js');
const { Job } = require('./job.js');
const { Firing } = require('./node-cron-firing.js');
const { messageOf, warn } = require('./runtime.js');
const { validateOptions } = require('./validate.js');

/** @import { Grant } from './grant.js' */
/** @import { JobOptions } from './job.js' */
/** @import { CronContext, CronTask } from './node-cron-firing.js' */

const OPTIONS = ['schedule', 'tz', 'within', 'replaces', 'lock', 'maxRun'];

/** A key is the task's name, which can have colons, and the scheduled time. */
const KEY = /^(.*):(\d{4}-\d\d-\d\dT[\d:.]+Z)$/s;

/**
 * A RunCoordinator for node-cron 4.6 or later. A job has its task's name, pattern and time zone.
 *
 * @example
 * cron.setRunCoordinator(new LockdCoordinator(client, cron));
 * cron.schedule('0 3 * * *', report, { name: 'report', distributed: true });
 */
class LockdCoordinator {
  #core;
  #cron;
  #jobs;
  /** @type {Map<string, Firing>} */
  #firings = new Map();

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
    this.#jobs.forEach(options => validateOptions(options, OPTIONS));
  }

  /**
   * For node-cron. Resolves to whether this process runs the slot, and has the errors of a job's
   * tick, which node-cron logs. The client renews the lock, so `distributedLease` has no effect.
   * @param {string} key
   * @returns {Promise<boolean>}
   */
  async shouldRun(key) {
    const [, name, time] = KEY.exec(key) ?? [];
    const tasks = [...this.#cron.getTasks().values()].filter(task => task.name === name);
    if (tasks.length !== 1) {
      throw new InvalidError(`${tasks.length} tasks match ${key}: give each task its own name`);
    }
    if (this.#firings.has(key)) {
      return false; // the clock has jumped back, and this process still runs the slot
    }
    const stop = new AbortController();
    const job = new Job(this.#core, name, {
      ...this.#optionsOf(name, tasks[0]),
      signal: stop.signal,
    });
    const firing = new Firing(tasks[0], Date.parse(time), stop, () => this.#firings.delete(key));
    this.#firings.set(key, firing);
    return firing.start(job).catch(error => {
      if (tasks[0].forkProcess) {
        warn(messageOf(error)); // node-cron logs it only for other tasks
      }
      throw error;
    });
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
   * @param {string} name
   * @param {CronTask} task
   */
  #optionsOf(name, task) {
    const {
      schedule = task.getPattern(),
      tz = task.timeMatcher?.timezone,
      ...rest
    } = this.#jobs.get(name) ?? {};
    if (!tz && !task.timeMatcher) {
      throw new InvalidError(`cannot read the time zone of the task "${name}": set its job's tz`);
    }
    return { schedule, tz, ...rest };
  }
}

module.exports = { LockdCoordinator };
