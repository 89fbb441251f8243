// The fake's record of a grant that changes hands. fsm/ticket.go has the states.
'use strict';

const { Claim } = require('./claim.js');
const { TimerGroup } = require('./timers.js');

/** @import { LockSpec, TicketFields } from '../protocol.js' */

/** It lasts from a detach until its locks are free, or are detached again. */
class FakeTicket {
  /** @readonly */
  key;
  /**
   * The lowest stage that can resume it.
   * @type {number}
   */
  stage;
  /**
   * The only holder of its locks: a parked claim, or a worker's.
   * @type {Claim}
   */
  claim;
  /** Whether the ticket of an earlier stage is valid too. */
  keepsEarlier = false;
  /** Whether any end of the worker's claim frees the locks. */
  isFinished = false;
  /** Runs until the detach's max hold ends. */
  deadline = new TimerGroup();

  /**
   * The claim that was detached, whose notes a parked claim shows.
   * @type {Claim}
   */
  #origin;
  /** By the global clock. */
  #endsAt;

  /**
   * @param {Claim} claim The one to detach.
   * @param {TicketFields} fields
   * @param {number} maxHold In milliseconds.
   */
  constructor(claim, { hold_key: key, stage = 0 }, maxHold) {
    this.key = key;
    this.stage = stage;
    this.claim = claim;
    this.#origin = claim;
    this.#endsAt = Date.now() + maxHold;
    const { ticket: earlier } = claim;
    if (earlier?.key === key && !earlier.isFinished) {
      this.stage = earlier.stage;
      this.keepsEarlier = true;
      this.#origin = earlier.#origin;
    }
  }

  get isResumed() {
    return this.claim.state === 'holds';
  }

  /** Whether a worker has the locks, and its failure would park them again. */
  get staysDetached() {
    return this.isResumed && !this.isFinished && this.deadline.isRunning;
  }

  /** Returns a claim without a session, for the ticket's locks. */
  newParkedClaim() {
    const { locks, who, why } = this.#origin.command;
    const { ttl, label } = this.#origin.claimant;
    const claim = new Claim(
      { ttl, label, notify() {}, forget() {} },
      0,
      { op: 'acquire', locks, wait_ms: 0, salt: 0, who, why },
      [],
    );
    claim.endsAt = this.#endsAt;
    return claim;
  }

  /** @param {string[]} names Distinct ones. */
  hasNames(names) {
    const own = this.claim.names;
    return names.length === own.length && names.every(name => own.includes(name));
  }

  /**
   * Reports whether the ticket has a lock with this mode, these permits and this limit.
   * @param {LockSpec} spec
   */
  hasLock({ name, mode, permits, limit }) {
    return this.claim.command.locks.some(
      own =>
        own.name === name && own.mode === mode && own.permits === permits && own.limit === limit,
    );
  }
}

module.exports = { FakeTicket };
