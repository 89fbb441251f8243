// A client frees no lock that its program has not released, because code might still run under it.
// The exception is a leader that was told to stop, or has stopped (R2). Times are in milliseconds.
'use strict';

const { now } = require('./clock.js');
const { INTERRUPTED, namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */

const GRACE_TTLS = 3;
/** A short TTL does not make work stop sooner. */
const GRACE_MIN = 30_000;
/**
 * How long a leader can stay silent after a failed check. That check can be a heartbeat's, while
 * the work is in the middle of a long step. So the client resigns late, and says so early.
 */
const SILENCE_MIN = 300_000;
const SILENCE_QUIET = 30_000;
/** How many of its longest intervals between checks it can stay silent, if that is more. */
const SILENT_INTERVALS = 3;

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
  /** The local time of the latest revival. */
  revivedAt = -Infinity;

  #grace;
  #doubted;
  #resignAt = Infinity;
  #reportedAt = -Infinity;

  /**
   * @param {Hold} hold
   * @param {number} ttl
   * @param {Set<Retention>} doubted Gets this retention whenever its leader might have stopped.
   */
  constructor(hold, ttl, doubted) {
    this.hold = hold;
    this.#grace = gracePeriod(ttl);
    this.#doubted = doubted;
  }

  /** Whether the hold waits for proof that the cluster has kept it. */
  get isRevivable() {
    // fault:javascript-told-leader-revived this.#resignAt < Infinity -> false
    const isTold = this.#resignAt < Infinity;
    // fault:javascript-job-revived this.hold.isRun -> false
    return this.hold.failure === INTERRUPTED && !this.hold.isRun && !isTold;
  }

  /** Whether the client might yet resign for it. */
  get isDoubted() {
    return this.#resignAt < Infinity || this.hold.isKnownLost;
  }

  /** Records that the holder was told to stop. That starts the grace period of a term. */
  tell() {
    this.hold.isKnownLost = true;
    // fault:javascript-signal-frees-work this.hold.candidacy -> true
    if (this.hold.candidacy) {
      // fault:javascript-lost-leader-stays this.#grace -> 1e12
      this.#resignAt = Math.min(this.#resignAt, now() + this.#grace);
      this.#doubted.add(this);
    }
  }

  /** Records that a check has failed. */
  doubt() {
    // fault:javascript-stopped-leader-stays this.hold.candidacy -> false
    if (this.hold.candidacy) {
      this.#doubted.add(this);
    }
  }

  /**
   * Returns why the client must resign for a doubted leader now, if it must. One that only checks
   * has stopped if it stays silent for long, although it could ask again.
   * @param {number} time The local time.
   */
  reasonToResign(time) {
    if (time >= this.#resignAt) {
      return `did not stop within the grace period of ${this.#grace} ms`;
    }
    const period = this.#silenceAllowed;
    const hasStopped = time >= this.#silentSince + period;
    return hasStopped ? `has not checked again within ${period} ms of a failed check` : undefined;
  }

  /**
   * Warns, once for each silence, that the client will resign for a doubted leader.
   * @param {number} time The local time.
   */
  reportSilence(time) {
    const since = this.#silentSince;
    if (this.#reportedAt < since && time >= since + SILENCE_QUIET) {
      this.#reportedAt = time;
      const left = Math.round((since + this.#silenceAllowed - time) / 1000);
      warn(
        'a leader has not checked again since a check failed, and blocks its standby: ' +
          `${namesOf(this.hold.locks)}. Resign if its work has ended, or the client does in ${left} s`,
      );
    }
  }

  /** The local time from which a check could have succeeded, or Infinity during a loss. */
  get #silentSince() {
    return this.hold.failure ? Infinity : Math.max(this.revivedAt, this.hold.checkedAt);
  }

  get #silenceAllowed() {
    // fault:javascript-leader-in-a-step-is-resigned SILENCE_MIN -> 0
    const shortest = Math.max(this.#grace, SILENCE_MIN);
    // fault:javascript-slow-leader-is-resigned SILENT_INTERVALS -> 0
    return Math.ceil(Math.max(shortest, SILENT_INTERVALS * this.hold.longestInterval));
  }
}

/**
 * A session's holds that were lost, and that the cluster might still have. Code might still run
 * under them, so a release would let the next holder start next to it (R1). Revived holds can be
 * many, and last for months, so neither a message nor a tick visits them.
 */
class RetainedHolds {
  /**
   * Those that no renewal has revived yet, in the order of their losses.
   * @readonly
   * @type {Set<Retention>}
   */
  interrupted = new Set();

  #ttl;
  /** @type {Map<string, Retention>} */
  #all = new Map();
  /**
   * The terms among them, by candidacy.
   * @type {Map<string, Retention>}
   */
  #terms = new Map();
  /** @type {Set<Retention>} */
  #doubted = new Set();
  #remindAt = Infinity;
  #remindAfter = 0;

  /** @param {number} ttl */
  constructor(ttl) {
    this.#ttl = ttl;
  }

  /** @param {string} id */
  get(id) {
    return this.#all.get(id);
  }

  /** @param {string} candidacy */
  termOf(candidacy) {
    return this.#terms.get(candidacy);
  }

  values() {
    return this.#all.values();
  }

  /**
   * Retains a hold that has just been lost.
   * @param {Hold} hold
   * @param {boolean} isInterruption
   */
  add(hold, isInterruption) {
    const retention = (hold.retention ??= new Retention(hold, this.#ttl, this.#doubted));
    retention.lostAt = now();
    this.#all.set(hold.id, retention);
    if (hold.candidacy) {
      this.#terms.set(hold.candidacy, retention);
    }
    if (isInterruption) {
      this.interrupted.add(retention);
    }
    // A series of losses must not postpone the reminder.
    if (this.#all.size === 1 || this.#remindAfter !== this.#ttl) {
      this.#remindAfter = this.#ttl;
      this.#remindAt = retention.lostAt + this.#ttl;
    }
    if (hold.endController) {
      retention.tell();
    }
  }

  /** @param {Hold} hold */
  delete({ id, candidacy, retention }) {
    if (!retention || !this.#all.delete(id)) {
      return;
    }
    this.interrupted.delete(retention);
    this.#doubted.delete(retention);
    if (candidacy && this.#terms.get(candidacy) === retention) {
      this.#terms.delete(candidacy);
    }
  }

  /**
   * Warns of the holds at doubling intervals, and yields the terms for which to resign now.
   * @param {number} time The local time.
   */
  *review(time) {
    for (const retention of this.#doubted) {
      // fault:javascript-asking-leader-is-resigned !retention.isDoubted -> false
      if (!retention.isDoubted || !this.#all.has(retention.hold.id)) {
        this.#doubted.delete(retention);
        continue;
      }
      const reason = retention.reasonToResign(time);
      if (reason) {
        warn(`resigned for a leader that ${reason}: ${namesOf(retention.hold.locks)}`);
        yield retention.hold;
      } else {
        retention.reportSilence(time);
      }
    }
    if (time >= this.#remindAt) {
      this.#remind(time);
    }
  }

  /**
   * A program that has stopped without a release looks the same as one that still works, unless that
   * has found its grant valid again, or has never learned of the loss.
   * @param {number} time The local time.
   */
  #remind(time) {
    const holds = [...this.#all.values()]
      .map(({ hold }) => hold)
      .filter(hold => hold.failure || hold.isKnownLost);
    if (holds.length === 0) {
      this.#remindAfter = 0;
      this.#remindAt = Infinity;
      return;
    }
    this.#remindAfter *= 2;
    this.#remindAt = time + this.#remindAfter;
    const reason = holds[0].hasWork
      ? 'its block or function has not returned'
      : 'the program has not released it';
    warn(`still holding a lock that was reported lost, because ${reason}: ${summaryOf(holds)}`);
  }
}

/**
 * Names the first of some holds, and counts the others.
 * @param {readonly Hold[]} holds
 */
function summaryOf(holds) {
  const others = holds.length > 1 ? ` and ${holds.length - 1} more` : '';
  return namesOf(holds[0].locks) + others;
}

module.exports = { RetainedHolds, Retention, gracePeriod, summaryOf };
