// A scheduler ticks on every replica, and the cluster lets each slot succeed once.
'use strict';

const { Acquisition } = require('./acquire.js');
const { InvalidError, NotAcquiredError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { catchIfIgnored } = require('./ignored.js');
const { outputOf } = require('./output.js');
const { LIMITS } = require('./protocol.js');
const { errorOf } = require('./results.js');
const { Run } = require('./run.js');
const { os, warn } = require('./runtime.js');
const {
  validateDuration,
  validateOptions,
  validateSignal,
  validateText,
  validateWorkResult,
} = require('./validate.js');
const { localZone } = require('./zone.js');

/** @import { Core } from './core.js' */
/** @import { JobSpec, Result } from './protocol.js' */

/**
 * @typedef {object} JobOptions
 * @property {string} [schedule] A cron expression with five fields, or six with the second first,
 *   or an interval such as `@every 15m`. Without one, every call runs and is recorded.
 * @property {string} [tz] The schedule's IANA time zone. The default is the host's.
 * @property {number} [within] How long after its time a slot can start, in milliseconds, but never
 *   beyond the next slot. The default is half the time until then, from 2 minutes to 3 hours, or
 *   all of an interval.
 * @property {string} [replaces] The job's previous schedule. Without it, a new one is rejected.
 * @property {string} [lock] The lock's name. The default is the job's.
 * @property {number} [maxRun] A run that takes more milliseconds is shown as hung, but not ended.
 * @property {AbortSignal} [signal] Makes waiting and later calls reject with its reason. A run that
 *   throws that reason is recorded as stopped, which is not a failure.
 */

/**
 * What `client.job` returns. `force` runs even if the slot has succeeded or its window has ended.
 * @template {unknown[]} [Args=[]]
 * @template [Value=unknown]
 * @typedef {{
 *   (...args: Args): Promise<Value | undefined>,
 *   force(...args: Args): Promise<Value>,
 * }} JobFunction
 */

const OPTIONS = ['schedule', 'tz', 'within', 'replaces', 'lock', 'maxRun', 'signal'];

/** A job's validated options. It has no state. */
class Job {
  #core;
  #lock;
  #signal;
  /** @type {JobSpec} */
  #spec;

  /**
   * @param {Core} core
   * @param {string} name
   * @param {JobOptions} options
   */
  constructor(core, name, options) {
    const { lock = name, maxRun, signal } = validateOptions(options, OPTIONS);
    this.#core = core;
    this.#spec = {
      name: validateText('a name', name, LIMITS.nameSize),
      host: os.hostname(),
      max_run_ms: optionalInterval('maxRun', maxRun),
      ...scheduleOf(options),
    };
    this.#lock = validateText('lock', lock, LIMITS.nameSize);
    this.#signal = validateSignal(signal);
  }

  /**
   * @template {unknown[]} Args
   * @template Value
   * @param {(grant: Grant, ...args: Args) => Value} work
   * @returns {JobFunction<Args, Awaited<Value>>}
   */
  wrap(work) {
    if (typeof work !== 'function') {
      throw new InvalidError('job needs a name, options and a function');
    }
    /** @type {(force: boolean) => (...args: Args) => Promise<any>} */
    const ticker =
      force =>
      (...args) =>
        catchIfIgnored(
          this.#run(grant => work(grant, ...args), force),
          error => warn(this.#describe(outputOf(error))),
        );
    return Object.assign(ticker(false), { force: ticker(true) });
  }

  /**
   * Ticks, and resolves to a run that the caller must finish, or to undefined if none is due.
   * @param {{ force?: boolean, time?: number }} options `time` replaces the wall clock.
   */
  async start({ force, time }) {
    const job = force && this.#spec.schedule ? { ...this.#spec, force } : this.#spec;
    const target = { locks: [{ name: this.#lock }], job, time };
    const result = await new Acquisition(
      this.#core,
      target,
      { signal: this.#signal },
      Infinity,
    ).run();
    if (!(result instanceof Grant)) {
      this.#reportRefusal(result);
      return undefined;
    }
    const run = new Run(job.name, result, this.#core.reports);
    // Machine time stops during an outage, so the cluster might not know that the window has ended.
    const { tick } = Grant.stateOf(result).hold;
    if (tick && !force && Date.now() > tick.deadline_ms + LIMITS.skew) {
      const cause = new NotAcquiredError(
        this.#describe("the lock arrived after the slot's window had ended"),
        'timeout',
      );
      await run.finish('not_started', { cause });
      throw cause;
    }
    return run;
  }

  /**
   * @param {(grant: Grant) => unknown} work
   * @param {boolean} force
   */
  async #run(work, force) {
    const run = await this.start({ force });
    if (!run) {
      return undefined;
    }
    let value;
    try {
      value = validateWorkResult(await work(run.grant));
    } catch (error) {
      await run.fail(error, this.#signal);
      throw error;
    }
    await run.finish('ok');
    return value;
  }

  /**
   * Throws or warns, unless another tick has taken care of the slot.
   * @param {Result} result
   */
  #reportRefusal(result) {
    const error = this.#describe(result.error);
    if (result.status !== 'not_due') {
      throw errorOf({ ...result, error });
    }
    if (result.tick?.verdict === 'closed') {
      warn(`${error}; to run it now, call its force()`);
    }
  }

  /** @param {string | undefined} problem */
  #describe(problem) {
    return `job ${JSON.stringify(this.#spec.name)}: ${problem}`;
  }
}

/** @param {JobOptions} options */
function scheduleOf({ schedule, tz, within, replaces }) {
  if (schedule === undefined) {
    if ([tz, within, replaces].some(option => option !== undefined)) {
      throw new InvalidError('tz, within and replaces need a schedule');
    }
    return {};
  }
  if (replaces !== undefined) {
    validateText('replaces', replaces, LIMITS.scheduleSize);
  }
  return {
    schedule: validateText('schedule', schedule, LIMITS.scheduleSize),
    tz: validateText('tz', tz ?? localZone(), LIMITS.zoneSize),
    within_ms: optionalInterval('within', within),
    replaces,
  };
}

/**
 * @param {string} what
 * @param {unknown} value
 */
function optionalInterval(what, value) {
  return value === undefined ? undefined : validateDuration(what, value, 1, LIMITS.jobInterval);
}

module.exports = { Job };
