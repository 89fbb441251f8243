// When callers stop waiting for their requests. Times are in milliseconds, and count only while the
// event loop is not blocked.
'use strict';

const { now } = require('./clock.js');
const { namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Cluster } from './cluster.js' */
/** @import { Hold } from './hold.js' */
/** @import { Connector } from './connector.js' */
/** @import { LockSpec, Result } from './protocol.js' */
/** @import { Request } from './requests.js' */

/**
 * How long a caller waits: until the deadline, and then for `grace`.
 * @typedef {object} CallOptions
 * @property {number} [deadline] A local time. By default, `grace` starts immediately.
 * @property {number} [grace] The default is the client's timeout.
 * @property {() => boolean} [isCanceled] Ends the wait early.
 * @property {boolean} [isTry] Ends the wait early if every address refuses connections.
 * @property {boolean} [isTick] Ends the wait after the client's timeout if it has never connected.
 * @property {readonly Hold[]} [within] The enclosing holds, if the call is part of an acquire.
 * @property {() => void} [onQueued] Called if an acquire has to wait in the lock's queue.
 * @property {readonly LockSpec[]} [released] Makes the call a background release of these locks.
 * @property {(result: Result) => void} [onEnd] Gets the last result of a release, or of the abandon
 *   of a detach, even after the caller has given up: a node's response, or the session's end.
 */

/**
 * A caller that waits for a request.
 * @typedef {object} Call
 * @property {CallOptions} options
 * @property {number} age
 * @property {number} overdue The time since its deadline.
 */

/** A shorter failure can be a restart or an election, which a caller need not notice. */
const OUTAGE_MIN = 3000;
/** This long before a try fails, the client dials again: a node might have returned in a pause. */
const LAST_DIAL = 200;
/** A node that responds to acquires at least this often is busy, but not unavailable. */
const SILENCE_MAX = 1000;

/** How often a session logs that it retries a refusal. */
const REFUSAL_LOG_INTERVAL = 60_000;

/** A session's waiting callers. */
class Calls {
  /**
   * @readonly
   * @type {Map<Request, Call>}
   */
  waiting = new Map();

  #cluster;
  #connector;
  #timeout;
  /** How long no acquire has had a response or a result. */
  #silence = Infinity;
  /** How long no node has served the session. */
  #outage = 0;
  /** How long every address has refused connections. */
  #refusal = 0;
  #hasWarned = false;
  #refusalLoggedAt = -Infinity;

  /**
   * @param {Cluster} cluster
   * @param {Connector} connector
   * @param {number} timeout The client's.
   */
  constructor(cluster, connector, timeout) {
    this.#cluster = cluster;
    this.#connector = connector;
    this.#timeout = timeout;
  }

  /**
   * @param {Request} request
   * @param {CallOptions} options
   */
  add(request, options) {
    this.waiting.set(request, { options, age: 0, overdue: 0 });
  }

  /**
   * Records a node's response to a request, or its result.
   * @param {Request} request
   */
  responded({ command }) {
    if (command.op === 'acquire') {
      this.#silence = 0;
    }
  }

  /**
   * Records the response `retry`. A node that refuses is not down, so no outage would be logged.
   * @param {Request} request
   * @param {string} refusal
   */
  refused(request, refusal) {
    request.refusal = refusal;
    const time = now();
    const isDue =
      time - request.sent >= OUTAGE_MIN && time - this.#refusalLoggedAt >= REFUSAL_LOG_INTERVAL;
    // fault:javascript-retry-is-silent isDue -> false
    if (isDue && !this.#hasWarned) {
      this.#refusalLoggedAt = time;
      warn(`still retrying a request that the node refuses: ${refusal}`);
    }
  }

  /**
   * Advances the time, and yields the requests whose callers give up.
   * @param {number} time The local time.
   * @param {number} step The time since the last tick.
   */
  *tick(time, step) {
    this.#silence += step;
    this.#outage = this.#connector.isServed ? 0 : this.#outage + step;
    this.#refusal = this.#connector.isRefused ? this.#refusal + step : 0;
    this.#hasWarned &&= this.#outage > 0;
    for (const [request, call] of this.waiting) {
      const { deadline = -Infinity } = call.options;
      call.age += step;
      call.overdue += time >= deadline ? step : 0;
      if (this.#givesUp(call)) {
        yield request;
      } else if (deadline === Infinity && !call.options.isTick) {
        this.#warnOfOutage(request);
      } else if (call.options.isTry && this.#refusalOf(call) >= OUTAGE_MIN - LAST_DIAL) {
        this.#connector.endPauses();
      }
    }
  }

  /**
   * Returns the result of a call to which no node has responded in time.
   * @param {Request} [request]
   * @returns {Result}
   */
  unavailable(request) {
    const result = this.#silenceResult();
    const refusal = request?.refusal;
    if (refusal && !result.error?.includes(refusal)) {
      const named = `a node has refused the request: ${refusal}`;
      result.error = this.#connector.isServed ? named : `${result.error}; before that, ${named}`;
    }
    return result;
  }

  /** @returns {Result} */
  #silenceResult() {
    const { error, cause } = this.#connector.describeFailures();
    const { diagnosis } = this.#cluster.network;
    if (diagnosis) {
      return { status: 'unavailable', error: diagnosis };
    }
    const problem = this.#isBusy
      ? `no response within ${this.#timeout} ms, although the cluster responds to other requests`
      : `the cluster is unavailable: ${error}`;
    return { status: 'unavailable', error: problem, cause };
  }

  get #isBusy() {
    return this.#silence < SILENCE_MAX;
  }

  /** @param {Call} call */
  #refusalOf({ age }) {
    return Math.min(age, this.#refusal);
  }

  /** @param {Call} call */
  #givesUp(call) {
    const { options, age, overdue } = call;
    const { grace = this.#timeout, isCanceled, isTry, isTick } = options;
    // In a large batch, a result waits behind the others.
    const limit = this.#isBusy ? Math.max(grace, this.#timeout) : grace;
    return (
      overdue > limit ||
      isCanceled?.() ||
      (isTry && this.#refusalOf(call) >= OUTAGE_MIN) ||
      (isTick && age > this.#timeout && !this.#cluster.wasReached)
    );
  }

  /** @param {Request} request */
  #warnOfOutage(request) {
    const { command } = request;
    if (!this.#hasWarned && this.#outage >= OUTAGE_MIN && command.op === 'acquire') {
      this.#hasWarned = true;
      warn(`still waiting for ${namesOf(command.locks)}: ${this.unavailable(request).error}`);
    }
  }
}

module.exports = { Calls };
