// The client's own view of which grants are valid.
'use strict';

const { now } = require('./clock.js');
const { Hold, candidacyOf } = require('./hold.js');
const { LeakWatch } = require('./leaks.js');
const { Lease } = require('./lease.js');
const { INTERRUPTED, errorOf, lost, namesOf } = require('./results.js');
const { RetainedHolds, gracePeriod, summaryOf } = require('./retention.js');
const { warn } = require('./runtime.js');

/** @import { AcquireCommand, Granted, Result } from './protocol.js' */

const MAX_HOLD_EXPIRED = lost('its max hold expired');
const RESIGNED = lost('the client resigned after the grace period');
const FORCED = lost('an operator released it, or the service has lost it');
/** The cluster keeps such a grant, and waits for its release. */
const ENDING = lost("the fleet's last replica is stopping");
const LOSSES = new Map([
  ['max_hold', MAX_HOLD_EXPIRED],
  ['ending', ENDING],
]);

/** Tracks a session's holds until they end. */
class Holds {
  /** @readonly */
  lease;
  /** @readonly */
  leaks = new LeakWatch();
  /** The local time at which the client last noticed an interruption. */
  interruptedAt = -Infinity;
  /** Whether the client is closing, and only waits for its work. */
  isClosing = false;

  #ttl;
  #release;
  /** @type {Map<string, Hold>} */
  #active = new Map();
  /** A revived hold is active too. */
  #retained;
  /**
   * How many valid or retained holds have each name. A search would be too slow for a large batch.
   * @type {Map<string, number>}
   */
  #names = new Map();
  /**
   * Losses of unknown grants. A loss can overtake the response to any request below `nextId`.
   * @type {Map<string, { reason: Result, nextId: number }>}
   */
  #earlyLosses = new Map();
  /** No max hold ends before this machine time. */
  #earliestUntil = Infinity;

  /**
   * @param {number} ttl
   * @param {(hold: Hold) => void} release Sends a release in the background.
   */
  constructor(ttl, release) {
    this.lease = new Lease(ttl);
    this.#ttl = ttl;
    this.#release = release;
    this.#retained = new RetainedHolds(ttl);
  }

  /**
   * Returns the hold for a response. It might already have ended.
   * @param {AcquireCommand} command
   * @param {Granted} granted
   */
  add(command, granted) {
    const hold = new Hold(this, command, granted);
    hold.failure = this.#earlyLosses.get(hold.id)?.reason;
    if (!hold.failure) {
      this.#active.set(hold.id, hold);
      this.#countNames(hold, 1);
      this.#earliestUntil = Math.min(this.#earliestUntil, hold.until);
    } else if (hold.failure === ENDING) {
      queueMicrotask(() => this.#release(hold)); // the caller is still finishing the acquire
    }
    return hold;
  }

  /**
   * Reads the clock, and invalidates a delivered hold that has expired, but retains it.
   * @param {Hold} hold
   * @returns {Result | undefined} Why the hold is not valid, if it is not.
   */
  check(hold) {
    if (!hold.failure && hold.isDelivered && now() >= this.deadlineOf(hold)) {
      // After a pause, both deadlines can have passed. The earlier one counts.
      const isMaxHold = this.deadlineOf(hold) < this.lease.deadline();
      // fault:javascript-max-hold-revived isMaxHold -> this.lease.covers()
      this.#retain(hold, isMaxHold ? MAX_HOLD_EXPIRED : INTERRUPTED);
    }
    return hold.failure;
  }

  /**
   * Is `check` for a call whose result the program sees.
   * @param {Hold} hold
   */
  checkForProgram(hold) {
    const failure = this.check(hold);
    hold.noteCheck(Boolean(failure));
    return failure;
  }

  /**
   * @param {Hold} hold A valid one.
   * @param {Result} reason
   */
  #retain(hold, reason) {
    // fault:javascript-release-under-work #retained.add -> #release
    this.#retained.add(hold, reason === INTERRUPTED); // first: an abort listener can release it
    if (reason === INTERRUPTED) {
      this.interruptedAt = now();
    }
    this.#invalidate(hold, reason);
  }

  /**
   * Makes the interrupted holds valid again that the cluster has certainly kept.
   * @param {number} seen The last event that the session has applied.
   */
  revive(seen) {
    const { interrupted } = this.#retained;
    // fault:javascript-closing-client-revives this.isClosing -> false
    if (interrupted.size === 0 || this.isClosing) {
      return;
    }
    const revived = [];
    for (const retention of interrupted) {
      const { hold, isRevivable, lostAt } = retention;
      if (!this.lease.revives(lostAt, seen)) {
        break; // nor the later ones
      }
      interrupted.delete(retention);
      if (!isRevivable) {
        continue;
      }
      if (!this.lease.covers(hold.until)) {
        hold.failure = MAX_HOLD_EXPIRED;
        continue;
      }
      hold.failure = undefined;
      // fault:javascript-run-hides-interruption hold.hasWork -> false
      hold.wasWorkInterrupted = hold.hasWork;
      this.#active.set(hold.id, hold);
      this.#earliestUntil = Math.min(this.#earliestUntil, hold.until);
      retention.revivedAt = now();
      revived.push(hold);
    }
    if (revived.length > 0) {
      warn(`grant is valid again: ${summaryOf(revived)}`);
    }
  }

  /**
   * Returns when a valid hold expires. It never decreases.
   * @param {Hold} hold
   */
  deadlineOf(hold) {
    return Math.max(this.lease.deadline(hold.until), hold.promised);
  }

  /** Returns a time before which no valid hold expires. */
  earliestDeadline() {
    return this.lease.deadline(this.#earliestUntil);
  }

  /**
   * Reports whether an operator has revoked a hold that is being released.
   * @param {Hold} hold
   */
  wasRevoked({ id }) {
    return this.#earlyLosses.get(id)?.reason === FORCED;
  }

  /** Checks every hold, unless none can have expired. */
  checkAll() {
    if (this.lease.covers(this.#earliestUntil)) {
      return;
    }
    this.#earliestUntil = Infinity;
    for (const hold of this.#active.values()) {
      if (!this.check(hold)) {
        this.#earliestUntil = Math.min(this.#earliestUntil, hold.until);
      }
    }
  }

  /**
   * Warns of the retained holds, and resigns for the leaders that have had their time (R2).
   * @param {number} time The local time.
   */
  reviewRetained(time) {
    for (const hold of this.#retained.review(time)) {
      this.drop(hold, RESIGNED);
    }
  }

  /**
   * Returns why the client still needs the session's cluster, if it does. A retained hold counts for
   * only one grace period, because its program might be waiting for another lock, and so for the
   * next cluster.
   */
  reliance() {
    this.checkAll();
    const earliest = now() - gracePeriod(this.#ttl);
    const retained = [...this.#retained.values()].find(
      ({ hold, lostAt }) => hold.failure && lostAt > earliest,
    );
    if (retained) {
      return `the program has a grace period to release its lost lock ${namesOf(retained.hold.locks)}`;
    }
    return this.lease.covers() ? 'its lease in the previous cluster has not ended' : undefined;
  }

  /**
   * Reports whether a hold is valid or retained.
   * @param {Hold} hold
   */
  has(hold) {
    return this.#get(hold.id) === hold;
  }

  /** @param {string} name */
  hasName(name) {
    return this.#names.has(name);
  }

  /**
   * @param {Hold} hold
   * @param {number} change
   */
  #countNames({ locks }, change) {
    for (const { name } of locks) {
      const count = (this.#names.get(name) ?? 0) + change;
      if (count > 0) {
        this.#names.set(name, count);
      } else {
        this.#names.delete(name);
      }
    }
  }

  /** @param {string} id */
  #get(id) {
    return this.#active.get(id) ?? this.#retained.get(id)?.hold;
  }

  /**
   * Extends the lease: see Lease.credit.
   * @param {number} sent
   * @param {number} at
   * @param {number} [lastEvent]
   */
  credit(sent, at, lastEvent) {
    // fault:javascript-response-hides-interruption this.checkAll() -> void 0
    this.checkAll(); // first, or a blocked event loop would hide an interruption
    // L6: a slow request must not take back a deadline. If it spares the first max hold, it
    // spares all.
    const first = this.#earliestUntil;
    if (first < Infinity && this.lease.bound({ sent, at }, first) < this.lease.deadline(first)) {
      for (const hold of this.#active.values()) {
        // fault:javascript-deadline-moves-back deadlineOf(hold) -> lease.deadline(hold.until)
        hold.promised = this.deadlineOf(hold);
      }
    }
    this.lease.credit(sent, at, lastEvent);
  }

  /**
   * Ends a hold or its retention, and notifies its holder.
   * @param {Hold} hold
   * @param {Result} reason
   */
  end(hold, reason) {
    if (this.has(hold)) {
      this.#countNames(hold, -1);
    }
    this.#retained.delete(hold);
    this.#invalidate(hold, reason);
  }

  /**
   * The first reason stays, except that an interruption gives way to a final loss.
   * @param {Hold} hold
   * @param {Result} reason
   */
  #invalidate(hold, reason) {
    if (hold.failure === INTERRUPTED && reason.status === 'lost') {
      // fault:javascript-wind-down-revived = reason -> = INTERRUPTED
      hold.failure = reason;
    }
    if (hold.failure) {
      return;
    }
    hold.failure = reason;
    this.#active.delete(hold.id);
    this.leaks.forget(hold);
    hold.nested?.forEach(nesting => nesting.notice(hold));
    if (!hold.sparesWork(reason)) {
      hold.endController?.abort(errorOf(reason));
    }
  }

  /**
   * Ends a hold, and releases it in the background, because the session might still be open.
   * @param {Hold} hold
   * @param {Result} reason
   */
  drop(hold, reason) {
    if (this.has(hold)) {
      this.end(hold, reason);
      this.#release(hold);
    }
  }

  /**
   * Ends all holds with the session. One that had already expired is still reported as lost.
   * @param {Result} reason
   */
  endAll(reason) {
    for (const hold of this.#active.values()) {
      this.check(hold);
      this.end(hold, reason);
    }
    for (const { hold } of this.#retained.values()) {
      this.end(hold, reason);
    }
  }

  /**
   * Asks a hold's work to stop. The grant stays valid.
   * @param {Hold} hold
   * @param {Result} reason
   */
  stop(hold, reason) {
    const failure = this.check(hold);
    hold.endController?.abort(errorOf(failure && !hold.sparesWork(failure) ? failure : reason));
  }

  /** Returns the releases that would cancel the min holds and runs of undelivered grants. */
  voidReleases() {
    return [...this.#active.values()]
      .filter(hold => hold.isVoid)
      .map(hold => hold.releaseCommand());
  }

  /**
   * Handles the event `lost`.
   * @param {{ grant: string, status: string }} event
   * @param {number} nextId The ID of the session's next request.
   */
  lose({ grant, status }, nextId) {
    const reason = LOSSES.get(status) ?? FORCED;
    const hold = this.#get(grant);
    if (!hold) {
      this.#earlyLosses.set(grant, { reason, nextId });
    } else if (reason !== ENDING) {
      this.end(hold, reason);
    } else if (!hold.isDelivered) {
      this.drop(hold, reason);
    } else if (hold.failure) {
      this.#invalidate(hold, reason);
    } else {
      this.#retain(hold, reason);
    }
  }

  /**
   * Forgets the losses whose grants can no longer arrive.
   * @param {number} mark The lowest ID without a response.
   */
  forgetLosses(mark) {
    for (const [grant, { nextId }] of this.#earlyLosses) {
      if (mark >= nextId) {
        this.#earlyLosses.delete(grant);
      }
    }
  }

  /**
   * Handles the event `wanted`.
   * @param {{ grant: string }} event
   */
  want({ grant }) {
    const reason = { status: 'wanted', error: 'another request waits for the lock' };
    this.#get(grant)?.wantedController?.abort(errorOf(reason));
  }

  /**
   * Reports whether the candidate of a reentrant grant already leads through this session.
   * @param {Hold} reentry
   */
  leads({ candidacy }) {
    for (const hold of this.#active.values()) {
      if (candidacy && hold.candidacy === candidacy && !hold.isReentry && !this.check(hold)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Reports whether a campaign must wait, because it would re-enter its candidate's lost term. A
   * candidate that campaigns after a loss no longer leads, unless the term's work still runs.
   * @param {Pick<AcquireCommand, 'candidate' | 'locks'>} campaign
   */
  noteCampaign(campaign) {
    const candidacy = candidacyOf(campaign);
    if (!candidacy) {
      return false;
    }
    this.checkAll();
    const term = this.#retained.termOf(candidacy);
    // fault:javascript-campaign-frees-work !term.hold.hasWork -> true
    if (term && !term.hold.hasWork) {
      term.tell();
      this.#invalidate(term.hold, INTERRUPTED);
    }
    return Boolean(term?.hold.failure);
  }
}

module.exports = { Holds };
