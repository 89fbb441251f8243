// The client's own view of which grants are valid.
'use strict';

const { now } = require('./clock.js');
const { Hold, candidacyOf } = require('./hold.js');
const { LeakWatch } = require('./leaks.js');
const { Lease } = require('./lease.js');
const { RELEASED, errorOf, lost, namesOf } = require('./results.js');
const { gracePeriod, reviewRetention } = require('./retention.js');

/** @import { AcquireCommand, Granted, Result } from './protocol.js' */

const MAX_HOLD_EXPIRED = lost('its max hold expired');
const LEASE_EXPIRED = lost('the session was not renewed in time');
const FORCED = lost('an operator released it');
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

  #ttl;
  #release;
  /** @type {Map<string, Hold>} */
  #active = new Map();
  /**
   * Expired holds that the cluster might still have. Code might still run under them, so a release
   * would let the next holder start next to it (R1).
   * @type {Map<string, Hold>}
   */
  #retained = new Map();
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
  }

  /**
   * Returns the hold for a response. It might already have ended.
   * @param {AcquireCommand} command
   * @param {Granted} granted
   */
  add(command, granted) {
    const hold = new Hold(this, command, granted);
    hold.ended = this.#earlyLosses.get(hold.id)?.reason;
    if (!hold.ended) {
      this.#active.set(hold.id, hold);
      this.#countNames(hold, 1);
      this.#earliestUntil = Math.min(this.#earliestUntil, hold.until);
    } else if (hold.ended === ENDING) {
      queueMicrotask(() => this.#release(hold)); // the caller is still finishing the acquire
    }
    return hold;
  }

  /**
   * Reads the clock, and ends a delivered hold that has expired, but retains it.
   * @param {Hold} hold
   * @returns {Result | undefined} Why the hold has ended, if it has.
   */
  check(hold) {
    if (!hold.ended && hold.isDelivered && now() >= this.#deadlineOf(hold)) {
      this.#retain(hold, this.lease.covers() ? MAX_HOLD_EXPIRED : LEASE_EXPIRED);
    }
    return hold.ended;
  }

  /**
   * @param {Hold} hold
   * @param {Result} reason
   */
  #retain(hold, reason) {
    hold.expiredAt = now();
    // fault:javascript-release-under-work #retained.set(hold.id, hold) -> #release(hold)
    this.#retained.set(hold.id, hold); // first, because an abort listener can release it
    this.#invalidate(hold, reason);
  }

  /**
   * Returns when a hold ends. It never decreases.
   * @param {Hold} hold
   */
  #deadlineOf(hold) {
    return Math.max(this.lease.deadline(hold.until), hold.promised);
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
   * Releases the retained holds whose grace period has ended (R2).
   * @param {number} time The local time.
   */
  releaseOverdue(time) {
    for (const hold of this.#retained.values()) {
      if (!reviewRetention(hold, time, this.#ttl)) {
        this.drop(hold, RELEASED);
      }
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
    const retained = [...this.#retained.values()].find(hold => hold.expiredAt > earliest);
    if (retained) {
      return `the program has a grace period to release its lost lock ${namesOf(retained.locks)}`;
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
    return this.#active.get(id) ?? this.#retained.get(id);
  }

  /**
   * Extends the lease: see Lease.credit.
   * @param {number} sent
   * @param {number} at
   */
  credit(sent, at) {
    this.checkAll(); // an expired grant must never become valid again
    // L6: a slow request must not take back a deadline. If it spares the first max hold, it
    // spares all.
    const first = this.#earliestUntil;
    if (first < Infinity && this.lease.bound({ sent, at }, first) < this.lease.deadline(first)) {
      for (const hold of this.#active.values()) {
        // fault:javascript-deadline-moves-back #deadlineOf(hold) -> lease.deadline(hold.until)
        hold.promised = this.#deadlineOf(hold);
      }
    }
    this.lease.credit(sent, at);
  }

  /**
   * Ends a hold or its retention, and notifies its holder. The first reason stays.
   * @param {Hold} hold
   * @param {Result} reason
   */
  end(hold, reason) {
    if (this.has(hold)) {
      this.#countNames(hold, -1);
    }
    this.#retained.delete(hold.id);
    this.#invalidate(hold, reason);
  }

  /**
   * @param {Hold} hold
   * @param {Result} reason
   */
  #invalidate(hold, reason) {
    if (hold.ended) {
      return;
    }
    hold.ended = reason;
    this.#active.delete(hold.id);
    this.leaks.forget(hold);
    hold.nested?.forEach(nesting => nesting.notice(hold));
    hold.endController?.abort(errorOf(reason));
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
    this.#retained.forEach(hold => this.end(hold, reason));
  }

  /**
   * Asks a hold's work to stop. The grant stays valid.
   * @param {Hold} hold
   * @param {Result} reason
   */
  stop(hold, reason) {
    hold.isStopped = true;
    hold.endController ??= new AbortController();
    hold.endController.abort(errorOf(this.check(hold) ?? reason));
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
    } else if (!hold.ended) {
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
    this.#active.get(grant)?.wantedController?.abort(errorOf(reason));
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
   * Returns the candidate's retained term, which a campaign would re-enter.
   * @param {Pick<AcquireCommand, 'candidate' | 'locks'>} campaign
   */
  retainedTerm(campaign) {
    const candidacy = candidacyOf(campaign);
    if (!candidacy) {
      return undefined;
    }
    return [...this.#retained.values()].find(hold => hold.candidacy === candidacy);
  }
}

module.exports = { Holds };
