// A scheduler ticks on every replica, and the cluster lets each slot succeed once.
'use strict';

const { Acquisition, TICK_AGE_MAX } = require('./acquire.js');
const { callWork, isAwaitedByWork } = require('./caller.js');
const { ClosedError, InvalidError, NotRunError, UnavailableError } = require('./errors.js');
const { workOf } = require('./fingerprint.js');
const { Grant } = require('./grant.js');
const { catchIfIgnored } = require('./ignored.js');
const { outputOf } = require('./output.js');
const { LIMITS } = require('./protocol.js');
const { errorOf } = require('./results.js');
const { Run, describe } = require('./run.js');
const { os, warn } = require('./runtime.js');
const { EARLY_MAX } = require('./slot-owners.js');
const {
  validateCount,
  validateDuration,
  validateOptions,
  validateSignal,
  validateText,
} = require('./validate.js');
const { Zone } = require('./zone.js');

/** @import { Target } from './acquire.js' */
/** @import { Core } from './core.js' */
/** @import { JobSpec } from './protocol.js' */

/**
 * @typedef {object} JobOptions
 * @property {string} [schedule] A cron expression with five fields, or six with the second first,
 *   or an interval such as `@every 15m`. Without one, every call runs and is recorded.
 * @property {string} [tz] The schedule's time zone, as Intl accepts it. The default is the
 *   process's.
 * @property {'either' | 'both'} [days] Which must match if the schedule restricts both the day of
 *   the month and the weekday. Schedulers differ, so such a schedule is rejected without it.
 * @property {number} [window] How long after its time a slot can start, in milliseconds, but never
 *   beyond the next slot. The default is half the time until then, from 2 minutes to 3 hours, or
 *   all of an interval.
 * @property {number} [attempts] How often a slot's function can be started, from 1 to 255. 1 means
 *   at most once, unless the job's history ends, as in a fleet's full restart. By default, every
 *   tick in the window retries a slot until it succeeds.
 * @property {string | ((...args: any[]) => string)} [lock] The lock's name, or a function that
 *   builds it from each call's arguments. The default is the job's name.
 * @property {number} [maxRun] A run that takes more milliseconds is shown as hung, but not ended.
 *   Until then, it makes later slots skipped instead of late.
 * @property {AbortSignal} [signal] Makes waiting and later calls reject with its reason. A run that
 *   throws that reason is recorded as stopped, which is not a failure.
 */

/**
 * The grant of a job that has a schedule.
 * @typedef {Grant & { readonly slot: Date }} ScheduledGrant
 */

/**
 * What `client.job` returns. `force` runs even if the slot has succeeded or its window has ended.
 *
 * `catchUp` is the tick for a program's start, and needs a schedule. It runs no slot from before
 * the job had its schedule. It waits behind a run in progress, at most until the window ends, and
 * takes over unless that succeeds. During an outage, it warns once and keeps trying. If the client
 * closes during either wait, it resolves to undefined. If the fleet restarts as a new cluster, it
 * rejects with NotRunError.
 * @template {unknown[]} [Args=[]]
 * @template [Value=unknown]
 * @typedef {{
 *   (...args: Args): Promise<Value | undefined>,
 *   force(...args: Args): Promise<Value>,
 *   catchUp(...args: Args): Promise<Value | undefined>,
 * }} JobFunction
 */

/**
 * One call of a job.
 * @typedef {object} TickOptions
 * @property {boolean} [force]
 * @property {boolean} [catchUp]
 * @property {Function} [work] The function of a JobFunction. An adapter has none.
 * @property {unknown[]} [args] The arguments that distinguish its work.
 * @property {boolean} [isNameBuilt] Whether the name says which objects the work is for.
 * @property {number} [time] The Unix time in milliseconds for which a scheduler has just fired.
 */

const SCHEDULE_OPTIONS = /** @type {const} */ (['tz', 'days', 'window', 'attempts']);
/** All options but `signal`. */
const TERMS = ['schedule', ...SCHEDULE_OPTIONS, 'lock', 'maxRun'];

/**
 * What the caller of a JobFunction can do about a verdict.
 * @type {Map<string | undefined, string>}
 */
const ADVICE = new Map([
  ['closed', '; to run it now, call its force()'],
  ['exhausted', '; to run it now, call its force()'],
  [
    'other_work',
    '; define each job once and give each its own name, which you can build from its arguments',
  ],
]);

const LATER_SLOT = 'a tick has waited until a later slot, so its own might not have run';
/** A cluster that has lost its history gives the same verdict as for a new job. */
const SKIPS_EARLIER_SLOT =
  "catchUp skips a slot that began before the cluster knew the job's schedule; " +
  'if the slot needs a run, call its force()';
const FORGOTTEN_IN_RESTART =
  'the fleet restarted while this tick waited, and forgot whether its slot has succeeded; ' +
  'to run it now, call its force()';

/** A job's validated options. It has no state. */
class Job {
  #core;
  #lock;
  #signal;
  #zone;
  /** @type {Omit<JobSpec, 'name'>} */
  #terms;

  /**
   * @param {Core} core
   * @param {JobOptions} options
   */
  constructor(core, options) {
    const { schedule, tz, lock, maxRun, signal } = validateOptions(options, [...TERMS, 'signal']);
    this.#core = core;
    this.#terms = {
      host: os.hostname(),
      max_run_ms: optionalInterval('maxRun', maxRun),
      ...scheduleOf(options),
    };
    this.#zone = schedule ? new Zone(optionalText('tz', tz, LIMITS.zoneSize)) : undefined;
    this.#terms.tz = this.#zone?.name;
    this.#lock = typeof lock === 'function' ? lock : optionalText('lock', lock, LIMITS.nameSize);
    this.#signal = validateSignal(signal);
  }

  /**
   * Makes the job known to the cluster in the background, if it has a schedule.
   * @param {string} name
   */
  declare(name) {
    const spec = { name: validateName(name), ...this.#terms };
    if (spec.schedule) {
      this.#core.acting().declarations.add(spec, () => this.#withTime(spec));
    }
  }

  /**
   * @template {unknown[]} Args
   * @template Value
   * @param {string | ((...args: Args) => string)} name
   * @param {(grant: any, ...args: Args) => Value} work
   * @returns {JobFunction<Args, Awaited<Value>>}
   */
  wrap(name, work) {
    if (typeof work !== 'function') {
      throw new InvalidError('job needs a name, options and a function');
    }
    if (typeof name !== 'function') {
      this.declare(name);
    }
    /** @type {(options: TickOptions) => (...args: Args) => Promise<any>} */
    const ticker =
      options =>
      (...args) => {
        let built = '';
        const tick = async () => {
          built = typeof name === 'function' ? validateName(name(...args)) : name;
          const call = { ...options, work, args, isNameBuilt: typeof name === 'function' };
          return this.#run(built, call, grant => work(grant, ...args));
        };
        return catchIfIgnored(tick(), error => warn(describe(built, outputOf(error))));
      };
    return Object.assign(ticker({}), {
      force: ticker({ force: true }),
      catchUp: ticker({ catchUp: true }),
    });
  }

  /**
   * Ticks, and resolves to a run that the caller must finish, or to undefined if none is due.
   * @param {string} name
   * @param {TickOptions} options
   */
  async start(name, { force, catchUp, work, args = [], isNameBuilt, time }) {
    const isEnclosed = isAwaitedByWork(); // before the caller's frames are gone
    /** @type {JobSpec} */
    const spec = { name, ...this.#terms };
    const core = this.#core.acting();
    const locks = [{ name: this.#lockFor(args) ?? name }];
    let owner;
    if (spec.schedule && force) {
      spec.force = true;
    } else if (spec.schedule) {
      const usual = workOf(args, isNameBuilt); // before the claim, because a getter can throw
      owner = work && core.slotOwners.claim(name, work);
      Object.assign(spec, owner ? usual : workOf(args, isNameBuilt, work), { catch_up: catchUp });
    } else if (catchUp) {
      throw new InvalidError(describe(name, 'catchUp needs a schedule'));
    }
    const target = { locks, isTick: Boolean(spec.schedule), job: () => this.#withTime(spec, time) };
    const { joins } = core;
    const began = Date.now();
    let result;
    try {
      result = await this.#acquire(name, target, catchUp);
    } catch (error) {
      if (catchUp && error instanceof ClosedError) {
        return undefined; // a replica that only stands by has nothing to report when it stops
      }
      throw error;
    } finally {
      owner?.endTick(result instanceof Grant ? Grant.stateOf(result).hold.tick : result?.tick);
    }
    const tick = result instanceof Grant ? Grant.stateOf(result).hold.tick : result.tick;
    if (tick && !catchUp && !spec.force && tick.slot_ms > began + EARLY_MAX) {
      warn(describe(name, LATER_SLOT)); // a retry after an outage has the current time
    }
    if (result instanceof Grant) {
      return new Run(spec, result, core.reports, isEnclosed);
    }
    if (result.tick?.verdict === 'predates' && core.joins !== joins) {
      throw new NotRunError(describe(name, FORGOTTEN_IN_RESTART));
    }
    if (result.tick?.verdict === 'predates' && catchUp) {
      warn(describe(name, SKIPS_EARLIER_SLOT));
    }
    if (result.status === 'not_due') {
      return undefined;
    }
    const advice = (work && ADVICE.get(result.tick?.verdict)) ?? '';
    const error = describe(name, `${result.error}${advice}`);
    throw result.status === 'bad_tick' ? errorOf({ ...result, error }) : new NotRunError(error);
  }

  /** @param {unknown[]} args */
  #lockFor(args) {
    const lock = this.#lock;
    return typeof lock === 'function' ? validateText('lock', lock(...args), LIMITS.nameSize) : lock;
  }

  /**
   * @param {string} name
   * @param {Target} target
   * @param {boolean} [catchUp] No later tick follows one, so it outlasts an outage.
   */
  async #acquire(name, target, catchUp) {
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await new Acquisition(this.#core, target, { signal: this.#signal }, Infinity).run(
          'work',
        );
      } catch (error) {
        if (!catchUp || !(error instanceof UnavailableError) || error === this.#signal?.reason) {
          throw error;
        }
        if (isFirst) {
          warn(describe(name, `catchUp keeps trying: ${error.message}`));
        }
      }
    }
  }

  /**
   * @param {string} name
   * @param {TickOptions} options
   * @param {(grant: Grant) => unknown} work
   */
  async #run(name, options, work) {
    const run = await this.start(name, options);
    if (!run) {
      return undefined;
    }
    if (run.isTooLate) {
      return run.rejectAsLate();
    }
    let value;
    try {
      value = await callWork(work, run.grant);
    } catch (error) {
      await run.fail(error, this.#signal);
      throw error;
    }
    await run.finish('ok');
    return value;
  }

  /**
   * Adds the time, and the zone's offset by this process's database, which the scheduler uses too.
   * @param {JobSpec} spec
   * @param {number} [time] Replaces the clock, unless a node could take its age for skew.
   * @returns {JobSpec}
   */
  #withTime(spec, time = -Infinity) {
    if (!this.#zone) {
      return spec;
    }
    const clock = Date.now() - time < TICK_AGE_MAX ? time : Date.now();
    return { ...spec, clock_ms: clock, offset_s: this.#zone.offsetAt(clock) };
  }
}

/** @param {JobOptions} options */
function scheduleOf(options) {
  const { schedule, days, window, attempts } = options;
  if (schedule === undefined) {
    if (SCHEDULE_OPTIONS.some(option => options[option] !== undefined)) {
      throw new InvalidError('tz, days, window and attempts need a schedule');
    }
    return {};
  }
  if (days !== undefined && days !== 'either' && days !== 'both') {
    throw new InvalidError("days must be 'either' or 'both'");
  }
  return {
    schedule: validateText('schedule', schedule, LIMITS.scheduleSize),
    days,
    window_ms: optionalInterval('window', window),
    attempts:
      attempts === undefined ? undefined : validateCount('attempts', attempts, LIMITS.attempts),
  };
}

/** @param {unknown} name */
function validateName(name) {
  return validateText("a job's name", name, LIMITS.nameSize);
}

/**
 * @param {string} what
 * @param {unknown} value
 * @param {number} sizeMax
 */
function optionalText(what, value, sizeMax) {
  return value === undefined ? undefined : validateText(what, value, sizeMax);
}

/**
 * @param {string} what
 * @param {unknown} value
 */
function optionalInterval(what, value) {
  return value === undefined ? undefined : validateDuration(what, value, 1, LIMITS.jobInterval);
}

module.exports = { Job, TERMS };
