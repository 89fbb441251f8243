// The cluster can only miss the slots of a job that it knows. So a client declares each scheduled
// job without waiting for its first tick, which might never come.
'use strict';

const { fakes } = require('./open-fakes.js');
const { isFromNode } = require('./results.js');
const { timers, warn } = require('./runtime.js');
const { quote } = require('./text.js');

/** @import { JobSpec } from './protocol.js' */
/** @import { Session } from './session.js' */

// In milliseconds. A program that ends within the first delay never connects.
const FIRST_DELAY = 100;
const RETRY_DELAY = 60_000;
/** Far below the clock skew at which a node would reject a delayed request. */
const TIMEOUT = 10_000;

/** Declares a client's jobs in brief sessions of their own, which keep no process alive. */
class Declarations {
  #newSession;
  /** @type {Map<string, () => JobSpec>} */
  #known = new Map();
  /**
   * The jobs without a response. Each function returns its job with the current time.
   * @type {Set<() => JobSpec>}
   */
  #pending = new Set();
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  /** @type {Session | undefined} */
  #session;
  #isClosed = false;

  /** @param {() => Session} newSession Returns a background session. */
  constructor(newSession) {
    this.#newSession = newSession;
  }

  /**
   * Declares a job, unless one with the same terms has been added.
   * @param {JobSpec} terms
   * @param {() => JobSpec} withTime
   */
  add(terms, withTime) {
    const key = JSON.stringify(terms);
    if (!this.#isClosed && !this.#known.has(key)) {
      this.#known.set(key, withTime);
      this.#pending.add(withTime);
      fakes.declarations.add(this);
      this.#sendAfter(FIRST_DELAY);
    }
  }

  /** Declares all jobs again, because the client has joined another cluster. */
  repeat() {
    if (!this.#isClosed) {
      // With new functions, a request to the previous cluster neither settles nor delays a job.
      this.#pending = new Set([...this.#known.values()].map(withTime => () => withTime()));
      fakes.declarations.add(this);
      this.#sendAfter(FIRST_DELAY);
    }
  }

  close() {
    this.#isClosed = true;
    this.cancel();
  }

  /** Stops declaring the jobs that have been added so far. */
  cancel() {
    this.#pending.clear();
    fakes.declarations.delete(this);
    timers.clearTimeout(this.#timer);
    this.#session?.close('its declarations were canceled');
  }

  /** @param {number} delay */
  #sendAfter(delay) {
    if (this.#pending.size === 0) {
      fakes.declarations.delete(this);
    } else if (!this.#session) {
      timers.clearTimeout(this.#timer);
      this.#timer = timers.setTimeout(() => this.#sendAll(), delay).unref();
    }
  }

  async #sendAll() {
    const session = this.#newSession();
    this.#session = session;
    const batch = [...this.#pending];
    await Promise.all(batch.map(withTime => this.#send(session, withTime)));
    await session.close('its declarations have ended');
    this.#session = undefined;
    const hasFailed = batch.some(withTime => this.#pending.has(withTime));
    this.#sendAfter(hasFailed ? RETRY_DELAY : FIRST_DELAY);
  }

  /**
   * @param {Session} session
   * @param {() => JobSpec} withTime
   */
  async #send(session, withTime) {
    const job = withTime();
    const result = await session.call({ op: 'declare', job }, { grace: TIMEOUT });
    if (!isFromNode(result) && ['unavailable', 'lost', 'closed'].includes(result.status)) {
      return;
    }
    this.#pending.delete(withTime);
    if (result.status !== 'ok') {
      warn(`job ${quote(job.name)} was rejected: ${result.error}`);
    }
  }
}

module.exports = { Declarations };
