// How long a client keeps the lock of a lost grant (R2). A program that has not seen the loss is
// still working, so it keeps the lock until it releases. One that has seen it might only have caught
// the error, so it has a grace period in which to stop. Times are in milliseconds.
//
// In `await b.release(); await a.release()`, an error from the first call skips the second. But a
// program that catches the error, and still works under `a`, makes the same calls. So a failed
// release gives the plain grants that are lost with it a much longer period (R6).
'use strict';

const { now } = require('./clock.js');
const { namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */

const GRACE_TTLS = 3;
/** A short TTL does not make work stop sooner. */
const GRACE_MIN = 30_000;
/** How much longer a grant is kept if its release might have been skipped. */
const SKIPPED_EXTRA = 600_000;

/** When a release last threw, in any client: one cleanup can release the grants of several. */
let releaseFailedAt = -Infinity;

/** @param {number} ttl */
function gracePeriod(ttl) {
  return Math.max(GRACE_TTLS * ttl, GRACE_MIN);
}

/** Records that a release throws an error, which can skip the program's next release. */
function noteFailedRelease() {
  releaseFailedAt = now();
}

/**
 * Reports whether to keep a retained hold. It warns if not, and once if the retention lasts.
 * @param {Hold} hold
 * @param {number} time The local time.
 * @param {number} ttl
 */
function reviewRetention(hold, time, ttl) {
  const grace = gracePeriod(ttl);
  // fault:javascript-lost-grant-kept-forever + grace -> + Infinity
  if (time >= graceStartOf(hold) + grace) {
    warn(
      `released a lost lock whose work did not stop within the grace period of ${grace} ms: ` +
        namesOf(hold.locks),
    );
    return false;
  }
  // fault:javascript-skipped-release-frees-work !hold.hasWork -> true
  if (!hold.hasWork && releaseFailedAt >= hold.expiredAt - ttl) {
    hold.skippedAt = Math.min(hold.skippedAt, time);
  }
  // fault:javascript-skipped-release-kept-forever SKIPPED_EXTRA -> Infinity
  if (time >= hold.skippedAt + grace + SKIPPED_EXTRA) {
    warn(
      `released a lost lock whose release an error might have skipped: ${namesOf(hold.locks)}; ` +
        'give each release its own finally, or use run',
    );
    return false;
  }
  if (!hold.hasWarned && time >= hold.expiredAt + ttl) {
    hold.hasWarned = true;
    const reason = hold.hasWork
      ? 'its block or function has not returned'
      : 'the program has not released it';
    warn(`still holding a lost lock, because ${reason}: ${namesOf(hold.locks)}`);
  }
  return true;
}

/**
 * Returns the local time at which the grace period began, or Infinity.
 * @param {Hold} hold
 */
function graceStartOf(hold) {
  // fault:javascript-job-has-grace-period hold.isRun -> false
  if (hold.isRun) {
    return Infinity; // R3: a release without the result would let the slot run again
  }
  // Work often passes its signal to only one of its steps, and ends by itself. But a leader or a
  // plain holder might do nothing else about a loss.
  // fault:javascript-signal-frees-work !hold.hasWork -> true
  const notified = hold.candidacy || !hold.hasWork ? hold.signalReadAt : Infinity;
  // fault:javascript-unseen-loss-is-released hold.lossSeenAt -> 0
  return Math.max(hold.expiredAt, Math.min(hold.lossSeenAt, notified));
}

module.exports = { gracePeriod, noteFailedRelease, reviewRetention };
