'use strict';

/** @import { AcquireCommand, Command, Granted, Result, RunEnd } from './protocol.js' */

/** The state behind a Grant. It exists from the node's response on, before the Grant does. */
class Hold {
  /** @readonly */
  id;
  /** @readonly */
  tokens;
  /** @readonly */
  locks;
  /** The machine time at which the max hold ends, or Infinity. */
  until;
  /** The grant's deadline by the lease's earlier samples. */
  promised = -Infinity;
  /** Whether the caller has received the grant. */
  isDelivered = false;
  /** Whether the client will learn when the code under the grant returns: see running.js. */
  hasWork = false;
  /** Whether that work is an `await using` block, which ends with the release. */
  isInBlock = false;
  /** The local time at which the client noticed that the hold has expired. */
  expiredAt = Infinity;
  /** How many unfinished acquires have the grant in `within`. */
  enclosed = 0;
  /**
   * Whether the same owner already held the lock.
   * @readonly
   */
  isReentry;
  /**
   * Whether a min hold or a job's run would outlast the release.
   * @readonly
   */
  leavesTrace;
  /** @readonly */
  isRun;
  /** @readonly */
  tick;
  /**
   * The result of the job's run, once it has one.
   * @type {RunEnd | undefined}
   */
  runEnd;
  /** Whether closing the client has asked the work to stop. */
  isStopped = false;
  /** Whether the release has delivered `runEnd`. */
  isReported = false;
  /**
   * Identifies the election and the candidate, if the hold is a term.
   * @readonly
   */
  candidacy;
  /**
   * Why the hold has ended. Once set, it never changes.
   * @type {Result | undefined}
   */
  ended;
  /**
   * Behind `grant.signal`, from its first use.
   * @type {AbortController | undefined}
   */
  endController;
  /**
   * Behind `grant.wanted`, from its first use.
   * @type {AbortController | undefined}
   */
  wantedController;

  /**
   * @param {AcquireCommand} command
   * @param {Granted} granted
   */
  constructor(command, granted) {
    this.id = granted.grant;
    this.tokens = granted.tokens;
    this.locks = command.locks;
    this.until = granted.until_ms ?? Infinity;
    this.isReentry = granted.count > 1;
    this.leavesTrace = Boolean(command.min_hold_ms || command.job);
    this.isRun = Boolean(command.job);
    this.tick = granted.tick;
    this.candidacy = candidacyOf(command);
  }

  /** Whether the release must cancel a min hold or a run, because no work has begun. */
  get isVoid() {
    return this.leavesTrace && !this.isDelivered;
  }

  /** @returns {Command} */
  releaseCommand() {
    return { op: 'release', grant: this.id, void: this.isVoid || undefined, end: this.runEnd };
  }
}

/** @param {Pick<AcquireCommand, 'candidate' | 'locks'>} acquire */
function candidacyOf({ candidate, locks }) {
  return candidate && `${candidate}\0${locks[0].name}`;
}

module.exports = { Hold, candidacyOf };
