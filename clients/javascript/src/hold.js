'use strict';

const { now } = require('./clock.js');
const { DETACHED } = require('./results.js');
const { Ticket } = require('./ticket.js');

/** @import { Holds } from './holds.js' */
/** @import { Nesting } from './nesting.js' */
/** @import { AcquireCommand, Command, Granted, Result, RunEnd } from './protocol.js' */
/** @import { Retention } from './retention.js' */

/** The state behind a Grant. It exists from the node's response on, before the Grant does. */
class Hold {
  /**
   * Its session's holds.
   * @readonly
   */
  holds;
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
  /** Whether that work has run during an interruption that is over. */
  wasWorkInterrupted = false;
  /**
   * It exists from the first loss that leaves the lock with the client.
   * @type {Retention | undefined}
   */
  retention;
  /** Whether the program's latest news is that the grant is not valid. */
  isKnownLost = false;
  /** The local time of a term's last check. Its delivery is the first. */
  checkedAt = Infinity;
  /** The longest time between two of a term's checks. */
  longestInterval = 0;
  /** Whether the program has released the grant, even after a loss. */
  isReleased = false;
  /** Whether the program has said that its work is done: `run` has returned, or it has released. */
  hasSucceeded = false;
  /** Whether the release also ends the ticket that the grant has resumed. */
  frees = false;
  /**
   * It exists while a detach is in flight, and resolves afterward.
   * @type {Promise<void> | undefined}
   */
  detaching;
  /** How many unfinished acquires the grant encloses. */
  enclosed = 0;
  /**
   * The holds that enclosed its acquire, outermost first.
   * @type {readonly Hold[]}
   */
  within = [];
  /**
   * Watches those for the hold's work. A plain grant has none, because it can outlive them.
   * @type {Nesting | undefined}
   */
  nesting;
  /**
   * The acquires and the work that must learn of its loss.
   * @type {Set<Nesting> | undefined}
   */
  nested;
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
  /**
   * The ticket that the grant has resumed, if any.
   * @readonly
   */
  ticket;
  /** @readonly */
  tick;
  /**
   * The result of the job's run, once it has one.
   * @type {RunEnd | undefined}
   */
  runEnd;
  /**
   * The close that has asked the work to stop, if one has.
   * @type {Result | undefined}
   */
  stoppedBy;
  /**
   * The loss of an enclosing hold that has asked the work to stop, if one has.
   * @type {Result | undefined}
   */
  enclosingLoss;
  /** Whether the release has delivered `runEnd`. */
  isReported = false;
  /**
   * Identifies the election and the candidate, if the hold is a term.
   * @readonly
   */
  candidacy;
  /**
   * Why the hold is not valid. Only INTERRUPTED can be cleared, or give way to a final loss.
   * @type {Result | undefined}
   */
  failure;
  /**
   * Behind `grant.signal`, once the program has asked for that.
   * @type {AbortController | undefined}
   */
  endController;
  /**
   * Behind `grant.wanted`, from its first use.
   * @type {AbortController | undefined}
   */
  wantedController;

  /**
   * @param {Holds} holds
   * @param {AcquireCommand} command
   * @param {Granted} granted
   */
  constructor(holds, command, granted) {
    this.holds = holds;
    this.id = granted.grant;
    this.tokens = granted.tokens;
    this.locks = command.locks;
    this.until = granted.until_ms ?? Infinity;
    this.isReentry = granted.count > 1;
    this.leavesTrace = Boolean(command.min_hold_ms || command.job);
    this.isRun = Boolean(command.job);
    this.ticket = Ticket.presentedBy(command);
    this.tick = granted.tick;
    this.candidacy = candidacyOf(command);
  }

  /** Whether the release must cancel a min hold or a run, because no work has begun. */
  get isVoid() {
    return this.leavesTrace && !this.isDelivered;
  }

  /**
   * Reports whether the hold's signal ignores a failure. After a detach, the work's next step is to
   * pass the ticket on.
   * @param {Result | undefined} failure
   */
  sparesWork(failure) {
    return failure === DETACHED && this.hasWork && !this.isReleased;
  }

  /**
   * Records that the program learns whether the grant is valid.
   * @param {boolean} hasFailed
   */
  noteCheck(hasFailed) {
    this.isKnownLost = hasFailed;
    if (this.candidacy) {
      const time = now();
      this.longestInterval = Math.max(this.longestInterval, time - this.checkedAt);
      this.checkedAt = time;
    }
    if (hasFailed) {
      this.retention?.doubt();
    }
  }

  /**
   * Returns why resumed work that has returned is no success, if it was told to stop. It might have
   * stopped early, and freeing its locks would drop the job.
   * @returns {Result | undefined}
   */
  unfinishedBy() {
    if (!this.ticket || this.isReleased || this.failure) {
      return undefined;
    }
    return this.stoppedBy ?? this.enclosingLoss ?? this.nesting?.check();
  }

  /** Records the program's release. */
  markReleased() {
    this.isReleased = true;
    if (this.within.length > 0) {
      this.nesting?.end();
      this.nesting = undefined;
      // Hand-over-hand locking would otherwise keep every earlier hold in memory.
      this.within = this.within.filter(hold => !hold.isReleased);
    }
  }

  /** @returns {Command} */
  releaseCommand() {
    const { id: grant, isVoid, runEnd: end, frees } = this;
    return { op: 'release', grant, void: isVoid || undefined, end, frees: frees || undefined };
  }
}

/** @param {Pick<AcquireCommand, 'candidate' | 'locks'>} acquire */
function candidacyOf({ candidate, locks }) {
  return candidate && `${candidate}\0${locks[0].name}`;
}

module.exports = { Hold, candidacyOf };
