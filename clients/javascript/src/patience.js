// Waiting for a release uses up the lease, which running work still needs. If the cluster has gone
// down, that work would fail although it could have ended in time. So each wait takes only a share
// of what is left (R7). Times are in milliseconds.
'use strict';

const { isAwaitedByWork } = require('./caller.js');
const { now } = require('./clock.js');
const { timers } = require('./runtime.js');

/** @import { Hold } from './hold.js' */

/** The share of the session's lease. The rest is for enclosing work that `within` does not name. */
const LEASE_SHARE = 1 / 2;
/** For the end of a block, the share of the time that an enclosing grant has left. */
const BLOCK_SHARE = 1 / 10;
/** The same for a plain release. Giving up makes that return false, so it outlasts an election. */
const PLAIN_SHARE = 1 / 2;

/**
 * Returns how long to wait for a hold's release, or Infinity if no work is at stake.
 * @param {Hold} hold
 * @param {boolean} sparesLease Whether work of its session runs, or has just returned.
 */
function patienceOf(hold, sparesLease) {
  const time = now();
  const left = (sparesLease ? deadlineToSpare(hold) : time) - time;
  const share = hold.hasWork ? BLOCK_SHARE : PLAIN_SHARE;
  let patience = left > 0 ? left * LEASE_SHARE : Infinity;
  for (const outer of hold.within) {
    // fault:javascript-inner-release-spends-outer-lease outer.hasWork -> false
    if (outer.hasWork && !outer.holds.check(outer)) {
      patience = Math.min(patience, (outer.holds.deadlineOf(outer) - time) * share);
    }
  }
  return patience;
}

/**
 * Returns the end of the lease or, if work awaits the caller, of the session's first max hold. That
 * might be the work's. The stack trace is taken only if it matters.
 * @param {Hold} hold
 */
function deadlineToSpare({ holds, within }) {
  const [first, last] = [holds.earliestDeadline(), holds.lease.deadline()];
  return first < last && first > now() && within.length === 0 && isAwaitedByWork() ? first : last;
}

/**
 * Calls `giveUp` after some time, unless the returned function is called first.
 * @param {number} patience
 * @param {() => void} giveUp
 */
function afterPatience(patience, giveUp) {
  if (patience === Infinity) {
    return () => {};
  }
  let isDue = true;
  // If the event loop was blocked, the response might be waiting in the socket.
  const timer = timers.setTimeout(() => timers.setImmediate(() => isDue && giveUp()), patience);
  return () => {
    isDue = false;
    timers.clearTimeout(timer);
  };
}

module.exports = { afterPatience, patienceOf };
