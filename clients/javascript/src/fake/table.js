// The fake's locks: who holds them, who waits, and when that changes.
'use strict';

const { marginOf } = require('../lease.js');
const { namesOfTicket } = require('../protocol.js');
const { FakeLock } = require('./claim.js');
const { FakeJob } = require('./jobs.js');
const { FakeTicket } = require('./ticket.js');

/** @import { DetachCommand, FinishCommand, Result } from '../protocol.js' */
/** @import { Claim } from './claim.js' */

const BUSY = 'the lock is held, or an earlier request waits for it';

/** @type {Result} */
const DEADLOCK = {
  status: 'deadlock',
  error: 'deadlock: this acquire would wait forever; release your locks and start over',
};

/** @type {Result} */
const TICKET_ENDED = { status: 'not_held', error: 'the ticket has ended' };
/** @type {Result} */
const OTHER_LOCKS = { status: 'invalid', error: 'the ticket is for other locks' };

class LockTable {
  /** @type {Map<string, FakeLock>} */
  #locks = new Map();
  /** @type {Map<string, FakeJob>} */
  #jobs = new Map();
  /**
   * By key.
   * @type {Map<string, FakeTicket>}
   */
  #tickets = new Map();
  #lastToken = 0;

  /**
   * Returns a name's state, for reading.
   * @param {string} name
   */
  lock(name) {
    return this.#locks.get(name) ?? new FakeLock();
  }

  /** @param {string} name */
  job(name) {
    const job = this.#jobs.get(name) ?? new FakeJob();
    this.#jobs.set(name, job);
    return job;
  }

  /** @param {string} name A job's. */
  nextSlot(name) {
    for (const claim of this.job(name).nextSlot()) {
      this.#timeOut(claim);
    }
  }

  /**
   * Grants, queues or rejects a new claim.
   * @param {Claim} claim
   * @returns {Result}
   */
  acquire(claim) {
    const { locks, wait_ms: wait, job } = claim.command;
    if (claim.command.resume) {
      return this.#resume(claim);
    }
    claim.job = job && this.job(job.name);
    const tickRefusal = claim.job?.admit(claim);
    if (tickRefusal) {
      this.end(claim);
      return tickRefusal;
    }
    if (locks.some(spec => this.lock(spec.name).isOtherKind(spec))) {
      this.end(claim);
      return { status: 'kind_conflict', error: 'the name is in use as another kind of lock' };
    }
    for (const spec of locks) {
      const lock = this.lock(spec.name);
      lock.waiters.set(claim, spec);
      this.#locks.set(spec.name, lock);
    }
    claim.passes = this.#mustPass(claim);
    if (!this.#isBlocked(claim)) {
      return this.#grant(claim);
    }
    const refusal = this.#refusalToQueue(claim);
    if (refusal) {
      this.end(claim);
      return refusal;
    }
    if (wait > 0) {
      claim.timeout.start(wait, () => this.#timeOut(claim));
    }
    this.#notifyWatchers(claim.names);
    return { status: 'queued' };
  }

  /**
   * Passes a grant to a new ticket, and returns that.
   * @param {Claim} claim
   * @param {DetachCommand} command
   */
  detach(claim, command) {
    const ticket = new FakeTicket(claim, command, command.max_hold_ms);
    this.#park(ticket);
    this.#tickets.set(ticket.key, ticket);
    ticket.deadline.start(command.max_hold_ms, () => {
      if (!ticket.isResumed) {
        this.end(ticket.claim);
      }
    });
    return ticket;
  }

  /**
   * Frees a ticket's locks now, or at the end of its worker's grant.
   * @param {FinishCommand} command
   * @returns {Result}
   */
  finish(command) {
    const ticket = this.#validTicket(command);
    if (!ticket?.hasNames(namesOfTicket(command))) {
      return ticket ? OTHER_LOCKS : TICKET_ENDED;
    }
    ticket.isFinished = true;
    // fault:javascript-fake-discard-ends-work !ticket.isResumed -> true
    if (!ticket.isResumed) {
      this.end(ticket.claim);
    }
    return { status: 'ok' };
  }

  /** @param {{ hold_key?: string, stage?: number }} command */
  #validTicket({ hold_key: key = '', stage = 0 }) {
    const ticket = this.#tickets.get(key);
    return ticket && stage >= ticket.stage ? ticket : undefined;
  }

  /**
   * @param {Claim} claim
   * @returns {Result}
   */
  #resume(claim) {
    const ticket = this.#validTicket(claim.command);
    const refusal = ticket && this.#refusalToResume(claim, ticket);
    if (!ticket || refusal) {
      this.#remove(claim);
      return refusal ?? TICKET_ENDED;
    }
    ticket.stage = claim.command.stage ?? 0;
    return this.#pass(ticket, claim);
  }

  /**
   * @param {Claim} claim
   * @param {FakeTicket} ticket
   * @returns {Result | undefined}
   */
  #refusalToResume(claim, ticket) {
    const { locks } = claim.command;
    if (!ticket.hasNames(claim.names)) {
      return OTHER_LOCKS;
    }
    if (ticket.isResumed) {
      const isMutex = locks.length === 1 && !locks[0].mode; // or another holder might be first
      return isMutex ? this.#blocked('busy', claim) : { status: 'busy', error: BUSY };
    }
    return locks.every(spec => ticket.hasLock(spec)) ? undefined : OTHER_LOCKS;
  }

  /** @param {FakeTicket} ticket */
  #park(ticket) {
    const parked = ticket.newParkedClaim();
    this.#pass(ticket, parked);
    parked.state = 'parked';
  }

  /**
   * Replaces the holder of a ticket's locks. No waiter is served in between.
   * @param {FakeTicket} ticket
   * @param {Claim} next
   */
  #pass(ticket, next) {
    const previous = ticket.claim;
    ticket.claim = next;
    next.ticket = ticket;
    const result = this.#grant(next);
    this.#remove(previous);
    return result;
  }

  /**
   * Ends a claim, except for the rest of its min hold.
   * @param {Claim} claim
   */
  release(claim) {
    if (!claim.minHold.isRunning) {
      this.end(claim);
      return;
    }
    claim.state = 'lingers';
    claim.maxHold.cancel();
    claim.claimant.forget(claim);
    this.#notifyWatchers(claim.names);
  }

  /**
   * Ends a claim and its min hold, and serves the waiters behind it. A resumed claim's locks are
   * parked instead, unless its ticket is finished or past its deadline.
   * @param {Claim} claim
   */
  end(claim) {
    if (claim.ticket?.claim === claim && claim.ticket.staysDetached) {
      this.#park(claim.ticket);
      return;
    }
    this.#remove(claim);
    this.#serveWaiters(claim.names);
  }

  /**
   * Ends a claim whose caller never received the grant, so nothing has run.
   * @param {Claim} claim
   */
  abandon(claim) {
    claim.job?.runs.delete(claim);
    this.end(claim);
  }

  /**
   * Makes a grant last at least this long. A real client gives up a safety margin early.
   * @param {Claim} claim
   * @param {number} maxHold In milliseconds.
   */
  extend(claim, maxHold) {
    claim.maxHold.start(maxHold - marginOf(Math.min(maxHold, claim.claimant.ttl)), () => {
      if (!claim.maxHold.isRunning) {
        this.#notifyLoss(claim, 'max_hold');
        this.release(claim);
      }
    });
  }

  /** @param {Claim} claim */
  watch(claim) {
    if (claim.watch === 'unwatched') {
      claim.watch = 'watched';
      this.#notifyWatchers(claim.names);
    }
  }

  /** @param {string} name */
  revoke(name) {
    const holders = [...this.lock(name).holders.keys()];
    for (const holder of holders) {
      this.#notifyLoss(holder, 'forced');
      this.#remove(holder, 'forced');
    }
    this.#serveWaiters(holders.flatMap(holder => holder.names));
  }

  /**
   * @param {Claim} claim
   * @param {(other: Claim) => boolean} [counts]
   */
  #isBlocked(claim, counts) {
    return claim.names.some(name => this.lock(name).blocks(claim, counts));
  }

  /**
   * Reports whether a claim for one name would wait forever behind a waiter for several.
   * @param {Claim} claim
   */
  #mustPass(claim) {
    const { names, command } = claim;
    if (names.length > 1 || command.wait_ms === 0 || !this.#waitsForever(claim)) {
      return false;
    }
    return [...this.lock(names[0]).waiters.keys()].some(waiter => waiter.names.length > 1);
  }

  /**
   * @param {Claim} claim It is blocked.
   * @returns {Result | undefined}
   */
  #refusalToQueue(claim) {
    if (claim.command.wait_ms === 0) {
      const held = claim.within.flatMap(outer => outer.names);
      const isOwn = claim.names.some(name => held.includes(name));
      return isOwn && this.#waitsForever(claim) ? DEADLOCK : this.#blocked('busy', claim);
    }
    return this.#waitsForever(claim) ? DEADLOCK : undefined;
  }

  /**
   * Simulates the queue: every holder releases unless a waiter is nested in it, and every
   * waiter that is then granted releases too. The waiters that remain are deadlocked.
   * @param {Claim} claim
   */
  #waitsForever(claim) {
    if (claim.within.length === 0) {
      return false; // nothing waits for this claim
    }
    const waiting = new Set([...this.#locks.values()].flatMap(lock => [...lock.waiters.keys()]));
    while (waiting.has(claim)) {
      const enclosing = new Set([...waiting].flatMap(waiter => waiter.within));
      const remains = (/** @type {Claim} */ other) => waiting.has(other) || enclosing.has(other);
      const granted = [...waiting].filter(waiter => !this.#isBlocked(waiter, remains));
      if (granted.length === 0) {
        return true;
      }
      granted.forEach(waiter => waiting.delete(waiter));
    }
    return false;
  }

  /**
   * @param {Claim} claim
   * @returns {Result}
   */
  #grant(claim) {
    const refusal = claim.job?.refusalIfEnded(claim);
    if (refusal) {
      this.#remove(claim);
      return refusal;
    }
    const { locks, max_hold_ms: maxHold, min_hold_ms: minHold } = claim.command;
    const reentered = this.lock(locks[0].name).reenteredBy(claim);
    claim.state = 'holds';
    claim.grantedAt = Date.now();
    claim.tokens = reentered[0]?.tokens ?? locks.map(() => String(++this.#lastToken));
    claim.timeout.cancel();
    for (const spec of locks) {
      const lock = this.lock(spec.name);
      lock.waiters.delete(claim);
      lock.holders.set(claim, spec);
    }
    if (maxHold) {
      this.extend(claim, maxHold);
    }
    if (minHold) {
      claim.minHold.start(minHold, () => {
        if (claim.state === 'lingers') {
          this.end(claim);
        }
      });
    }
    const count = reentered.length + 1;
    const tick = claim.job?.start(claim);
    return { status: 'ok', grant: String(claim.id), tokens: claim.tokens, count, tick };
  }

  /**
   * @param {Claim} claim
   * @param {'lost' | 'forced'} [unreported] The result of its run, unless that has one.
   */
  #remove(claim, unreported = 'lost') {
    claim.job?.remove(claim, unreported);
    if (claim.ticket?.claim === claim) {
      claim.ticket.deadline.cancel();
      this.#tickets.delete(claim.ticket.key);
    }
    claim.state = 'ended';
    claim.timeout.cancel();
    claim.maxHold.cancel();
    claim.minHold.cancel();
    claim.claimant.forget(claim);
    for (const name of claim.names) {
      const lock = this.lock(name);
      lock.holders.delete(claim);
      lock.waiters.delete(claim);
      if (lock.isUnused) {
        this.#locks.delete(name);
      }
    }
  }

  /** @param {string[]} names Locks whose holders or waiters have changed. */
  #serveWaiters(names) {
    const changed = [...names];
    for (const name of changed) {
      for (const waiter of this.lock(name).waiters.keys()) {
        if (!this.#isBlocked(waiter)) {
          waiter.claimant.notify({ event: 'done', ...this.#grant(waiter), id: waiter.id });
          changed.push(...waiter.names.filter(other => other !== name)); // it has left those queues
        }
      }
    }
    this.#notifyWatchers(changed);
  }

  /**
   * @param {'busy' | 'timeout'} status
   * @param {Claim} claim
   * @returns {Result}
   */
  #blocked(status, claim) {
    const blockers = claim.command.locks.map(spec => this.lock(spec.name).blockerOf(claim, spec));
    return { status, error: BUSY, blocked_by: blockers.find(Boolean) };
  }

  /** @param {Claim} claim */
  #timeOut(claim) {
    claim.claimant.notify({ event: 'done', ...this.#blocked('timeout', claim), id: claim.id });
    this.end(claim);
  }

  /**
   * @param {Claim} claim
   * @param {'forced' | 'max_hold'} status
   */
  #notifyLoss(claim, status) {
    if (claim.state === 'holds') {
      claim.claimant.notify({ event: 'lost', grant: String(claim.id), status });
    }
  }

  /** @param {string[]} names */
  #notifyWatchers(names) {
    for (const lock of names.map(name => this.lock(name))) {
      for (const holder of lock.holders.keys()) {
        if (holder.state === 'holds' && holder.watch === 'watched' && lock.isWanted) {
          holder.watch = 'notified';
          holder.claimant.notify({ event: 'wanted', grant: String(holder.id) });
        }
      }
    }
  }
}

module.exports = { LockTable };
