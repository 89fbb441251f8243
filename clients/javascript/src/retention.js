// A client frees no lock that its program has not released, because code might still run under it.
// The exception is a leader that was told to stop (R2). Times are in milliseconds.
'use strict';

const { now } = require('./clock.js');
const { INTERRUPTED, namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */

const GRACE_TTLS = 3;
/** A short TTL does not make work stop sooner. */
const GRACE_MIN = 30_000;

/** @param {number} ttl */
function gracePeriod(ttl) {
  return Math.max(GRACE_TTLS * ttl, GRACE_MIN);
}

/** Lasts from a hold's first loss until its release, even if it is revived. */
class Retention {
  /** @readonly */
  hold;
  /** The local time at which the client noticed the latest loss. */
  lostAt = now();

  #grace;
  #resignAt = Infinity;
  #warnAt;
  #warnInterval;

  /**
   * @param {Hold} hold
   * @param {number} ttl
   */
  constructor(hold, ttl) {
    this.hold = hold;
    this.#grace = gracePeriod(ttl);
    this.#warnAt = this.lostAt + ttl;
    this.#warnInterval = ttl;
  }

  /** Whether the hold waits for proof that the cluster has kept it. */
  get isRevivable() {
    // fault:javascript-told-leader-revived this.#resignAt < Infinity -> false
    const isTold = this.#resignAt < Infinity;
    // fault:javascript-job-revived this.hold.isRun -> false
    return this.hold.failure === INTERRUPTED && !this.hold.isRun && !isTold;
  }

  /** Records that the holder was told to stop. That starts the grace period of a term. */
  tell() {
    // fault:javascript-signal-frees-work this.hold.candidacy -> true
    if (this.hold.candidacy) {
      // fault:javascript-lost-leader-stays this.#grace -> 1e12
      this.#resignAt = Math.min(this.#resignAt, now() + this.#grace);
    }
  }

  /**
   * Reports whether to keep the hold. It warns if not, and otherwise at doubling intervals.
   * @param {number} time The local time.
   */
  review(time) {
    const { locks, hasWork } = this.hold;
    if (time >= this.#resignAt) {
      warn(
        `resigned for a leader that did not stop within the grace period of ${this.#grace} ms: ` +
          namesOf(locks),
      );
      return false;
    }
    if (time >= this.#warnAt) {
      this.#warnInterval *= 2;
      this.#warnAt = time + this.#warnInterval;
      const reason = hasWork
        ? 'its block or function has not returned'
        : 'the program has not released it';
      warn(`still holding a lock that was reported lost, because ${reason}: ${namesOf(locks)}`);
    }
    return true;
  }
}

module.exports = { Retention, gracePeriod };
