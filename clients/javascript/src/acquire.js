// An acquire ends with a valid grant, or leaves neither a hold nor a queue position behind.
'use strict';

const { now } = require('./clock.js');
const { InvalidError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { Nesting, noteInnerLoss, withEnclosing } = require('./nesting.js');
const { LIMITS } = require('./protocol.js');
const { RELEASED, errorOf, isFromNode, isRefusal, lost, namesOf } = require('./results.js');
const { messageOf, timers, warn } = require('./runtime.js');
const { newSalt } = require('./unique.js');
const { validateDuration, validateOptions, validateSignal } = require('./validate.js');

/** @import { CallOptions } from './calls.js' */
/** @import { Core } from './core.js' */
/** @import { Hold } from './hold.js' */
/** @import { AcquireCommand, JobSpec, LockSpec, Result } from './protocol.js' */
/** @import { Session } from './session.js' */
/** @import { Report } from './settings.js' */
/** @import { Ticket } from './ticket.js' */

/**
 * @typedef {object} AcquireOptions
 * @property {number} [timeout] How long to wait for the lock, in milliseconds. 0 does not wait.
 * @property {AbortSignal} [signal] Makes the call reject with its reason, within about 50 ms.
 * @property {Grant | readonly Grant[]} [within] The grants that you keep until this acquire ends.
 *   Each brings its own `within`, at any depth. If one is lost, the acquire rejects with
 *   LockLostError, and the work under its grant is told to stop. A deadlock through this client's
 *   grants rejects with DeadlockError instead of waiting forever. If one of them belongs to running
 *   work, the acquire also continues after `client.close()`.
 */

/**
 * What a Lock acquires.
 * @typedef {object} Target
 * @property {LockSpec[]} locks
 * @property {number} [maxHold]
 * @property {number} [minHold]
 * @property {string} [who]
 * @property {string} [why]
 * @property {string} [candidate] Makes the acquire a campaign.
 * @property {() => JobSpec} [job] Makes the grant a run of a job. It is called for each request.
 * @property {boolean} [isTick] Whether that job has a schedule.
 * @property {Ticket} [ticket] Makes the acquire a resume.
 */

/**
 * What a grant is for. After `work`, the caller must call Grant.finishWork.
 * @typedef {'work' | 'plain'} Use
 */

const OPTIONS = ['timeout', 'signal', 'within'];

/** How long after its timeout an acquire still waits for the node's response, in ms. */
const RESPONSE_GRACE = 1000;

/** How often a campaign checks locally whether its last term is still lost, in ms. */
const TERM_POLL_INTERVAL = 50;

/** The age, in ms, from which a tick's delay can explain that a node rejects its time. */
const TICK_AGE_MAX = LIMITS.skew / 2;

/** @type {Result} */
const ALREADY_LEADING = {
  status: 'leading',
  error: 'this candidate already leads through this client',
};

/** @type {Result} */
const HOLD_ENDED = {
  status: 'hold_ended',
  error:
    'the hold has ended: it was freed, discarded, passed on or revoked, or it expired; this does ' +
    'not prove that the work was done',
};

const RESUMED_BY_ANOTHER = 'another worker has resumed it: retry later';

const CHAIN_ADVICE =
  'LOCKD_WITHIN nests this program in the locks of a `lockd run`: clear that variable if the ' +
  'command does not wait for this program';

/** One call of `acquire`, `tryAcquire` or `run`. It can take several requests and sessions. */
class Acquisition {
  #core;
  #target;
  #timeout;
  #signal;
  /** @type {readonly Hold[]} */
  #within;
  /** @type {Nesting | undefined} */
  #nesting;
  /**
   * The first loss of an enclosing hold. It fails the acquire even if that hold is revived.
   * @type {Result | undefined}
   */
  #outerLoss;
  /** @type {CallOptions} */
  #callOptions;
  #began = now();
  #wasQueued = false;

  /**
   * @param {Core} core
   * @param {Target} target
   * @param {AcquireOptions} options
   * @param {number} defaultTimeout
   */
  constructor(core, target, options, defaultTimeout) {
    const { timeout = defaultTimeout, signal, within } = validateOptions(options, OPTIONS);
    this.#core = core.acting();
    this.#target = target;
    this.#timeout = validateDuration('timeout', timeout, 0);
    this.#signal = validateSignal(signal);
    this.#within = within === undefined ? [] : withEnclosing([within].flat().map(holdOf));
    if (this.#within.length > 0) {
      this.#nesting = new Nesting(this.#within, loss => (this.#outerLoss ??= loss));
    }
    // A try has no deadline of its own: it waits for a response as long as any other call.
    const waits = this.#timeout > 0;
    this.#callOptions = {
      deadline: waits ? this.#began + this.#timeout : undefined,
      grace: waits ? RESPONSE_GRACE : undefined,
      isCanceled: () => this.#isCanceled(),
      isTry: !waits,
      isTick: target.isTick,
      within: this.#within,
      onQueued: () => {
        this.#wasQueued = true;
      },
    };
  }

  /**
   * Resolves to the grant, or to a refusal, such as `busy`. Every other failure rejects.
   * @param {Use} use
   * @returns {Promise<Grant | Result>}
   */
  async run(use) {
    /** @type {Report['outcome']} */
    let outcome = 'failed';
    this.#countAsEnclosed(1);
    try {
      while (!this.#isCanceled()) {
        const session = this.#core.session(this.#within);
        const sent = now();
        const response = session.holds.noteCampaign(this.#target)
          ? await this.#pauseBehindTerm()
          : await session.call(this.#command(session), this.#callOptions);
        const result = response?.hold ? await this.#accept(session, response.hold, use) : response;
        if (result instanceof Grant) {
          outcome = 'acquired';
          return result;
        }
        const hasSessionExpired = result === session.ended && result?.status === 'lost';
        if (!result || hasSessionExpired || isOutdatedTick(result, sent) || this.#isCanceled()) {
          continue;
        }
        if (!isRefusal(result)) {
          throw errorOf(this.#explain(result));
        }
        outcome = result.status === 'bad_tick' ? 'failed' : 'not_acquired';
        return this.#target.ticket ? { ...result, error: RESUMED_BY_ANOTHER } : result;
      }
      if (!this.#outerLoss) {
        throw this.#signal?.reason;
      }
      noteInnerLoss(this.#within);
      throw errorOf(this.#outerLoss);
    } finally {
      this.#nesting?.end();
      this.#countAsEnclosed(-1);
      this.#report(outcome);
    }
  }

  #isCanceled() {
    // fault:javascript-starts-inside-lost-lock this.#nesting?.check() -> undefined
    this.#outerLoss ??= this.#nesting?.check();
    return Boolean(this.#signal?.aborted || this.#outerLoss);
  }

  /** @param {Result} result */
  #explain(result) {
    const hasEnded = this.#target.ticket && isFromNode(result) && result.status === 'not_held';
    const failure = hasEnded ? HOLD_ENDED : result;
    const mightBeChain = failure.status === 'deadlock' && this.#core.chain.length > 0;
    const advice = mightBeChain ? `; ${CHAIN_ADVICE}` : '';
    return { ...failure, error: `${namesOf(this.#target.locks)}: ${failure.error}${advice}` };
  }

  /** @param {number} change */
  #countAsEnclosed(change) {
    for (const hold of this.#within) {
      hold.enclosed += change;
    }
  }

  /**
   * @param {Session} session
   * @returns {AcquireCommand}
   */
  #command(session) {
    const { locks, maxHold, minHold, who, why, candidate, job, ticket } = this.#target;
    const within = this.#within.filter(hold => session.holds.has(hold)).map(({ id }) => id);
    within.unshift(...this.#core.chain);
    return {
      op: 'acquire',
      locks,
      wait_ms: this.#remainingWait(),
      salt: newSalt(),
      max_hold_ms: maxHold,
      min_hold_ms: minHold,
      candidate,
      who,
      why,
      within: within.length > 0 ? within.slice(-LIMITS.within) : undefined,
      job: job?.(),
      ...ticket?.resumeFields(),
    };
  }

  /** Returns `wait_ms`. A node accepts a timeout of up to a year. */
  #remainingWait() {
    if (this.#timeout === 0) {
      return 0;
    }
    const remaining = Math.ceil(this.#timeout - (now() - this.#began));
    return remaining > LIMITS.hold ? -1 : Math.max(remaining, 1);
  }

  /**
   * Waits briefly for the release of the candidate's lost term. The node would not queue the
   * campaign behind it, but let it re-enter.
   * @returns {Promise<Result | undefined>} Undefined to check again.
   */
  async #pauseBehindTerm() {
    if (now() - this.#began >= this.#timeout) {
      const status = this.#timeout === 0 ? 'busy' : 'timeout';
      return { status, error: "the candidate's lost term is not released yet" };
    }
    await new Promise(resolve => timers.setTimeout(resolve, TERM_POLL_INTERVAL));
    return undefined;
  }

  /**
   * Delivers what the node has granted, or releases it.
   * @param {Session} session
   * @param {Hold} hold
   * @param {Use} use
   * @returns {Promise<Grant | Result | undefined>} Undefined to send a new request.
   */
  async #accept(session, hold, use) {
    if (hold.isReentry) {
      return this.#undoReentry(session, hold);
    }
    /** @type {Result | undefined} */
    let failure;
    if (!hold.failure && session.holds.lease.isStale(hold.until)) {
      failure = await this.#renewFor(session, hold);
    }
    while (!failure) {
      // The callers of other responses can block. None must come between this check and its caller.
      await this.#core.ownTurn();
      failure = hold.failure ?? (this.#isCanceled() ? RELEASED : undefined);
      failure ??= this.#core.closedFor(this.#within);
      if (!failure && session.holds.lease.covers(hold.until)) {
        return this.#deliver(session, hold, use);
      }
      failure ??= await this.#renewFor(session, hold);
    }
    session.holds.drop(hold, failure);
    return failure;
  }

  /**
   * @param {Session} session
   * @param {Hold} hold
   * @param {Use} use
   */
  #deliver(session, hold, use) {
    const grant = new Grant(session, hold, this.#core);
    hold.isDelivered = true;
    hold.within = this.#within;
    hold.noteCheck(false);
    if (use === 'work') {
      this.#core.work.begin(hold); // a close can come before the caller resumes
    } else {
      session.holds.leaks.add(hold, grant);
    }
    return grant;
  }

  /**
   * Renews the session for a grant that has little or no time left, as after a wait or a pause.
   * @param {Session} session
   * @param {Hold} hold
   * @returns {Promise<Result | undefined>} Why the grant cannot become valid, if it cannot.
   */
  async #renewFor(session, hold) {
    const renewal = await session.call({ op: 'renew' }, this.#callOptions);
    if (renewal.status !== 'ok') {
      return renewal;
    }
    const { lease } = session.holds;
    if (!lease.covers(hold.until) && lease.covers()) {
      return lost('its max hold expired before the response arrived');
    }
    return undefined;
  }

  /**
   * Releases a second grant for the same owner: the node's locks are reentrant, but leadership is
   * not. If the candidate does not lead, this acquire has overtaken its last term's release.
   * @param {Session} session
   * @param {Hold} hold
   */
  async #undoReentry(session, hold) {
    const leads = session.holds.leads(hold);
    session.holds.end(hold, RELEASED);
    await session.call(hold.releaseCommand());
    return leads ? ALREADY_LEADING : undefined;
  }

  /**
   * Calls `onReport` in a later turn, where it cannot come between the caller and the grant.
   * @param {Report['outcome']} outcome
   */
  #report(outcome) {
    const { onReport } = this.#core.settings;
    if (!onReport) {
      return;
    }
    const names = this.#target.locks.map(({ name }) => name);
    const report = { names, wait: now() - this.#began, outcome, queued: this.#wasQueued };
    timers.setImmediate(async () => {
      try {
        await onReport(report);
      } catch (error) {
        warn(`onReport failed: ${messageOf(error)}`);
      }
    });
  }
}

/** @param {unknown} grant An item of `within`. */
function holdOf(grant) {
  if (!(grant instanceof Grant)) {
    throw new InvalidError('within must be a grant or an array of grants');
  }
  return Grant.stateOf(grant).hold;
}

/**
 * Reports whether a tick might have been rejected only because an outage has delayed it.
 * @param {Result} result
 * @param {number} sent The local time of the request.
 */
function isOutdatedTick({ tick }, sent) {
  const blamesClock = tick?.verdict === 'skewed' || tick?.verdict === 'future';
  return blamesClock && now() - sent > TICK_AGE_MAX;
}

module.exports = { Acquisition, TICK_AGE_MAX };
