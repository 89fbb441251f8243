// The fake's rules for who must wait for whom.
'use strict';

const { TimerGroup } = require('./timers.js');

/** @import { AcquireCommand, Blocker, LockSpec, Message } from '../protocol.js' */
/** @import { FakeJob } from './jobs.js' */
/** @import { FakeTicket } from './ticket.js' */

const DETACHED = 'detached for a worker';

/**
 * The session behind a claim.
 * @typedef {object} Claimant
 * @property {number} ttl
 * @property {string} label
 * @property {(event: Message) => void} notify
 * @property {(claim: Claim) => void} forget Called when a claim is no longer the session's.
 */

/** One acquire, from its request until it neither waits nor holds. */
class Claim {
  /**
   * A claim `lingers` after its release, until its min hold ends. A `parked` one has no session,
   * and holds its locks for a ticket.
   * @type {'waits' | 'holds' | 'lingers' | 'parked' | 'ended'}
   */
  state = 'waits';
  /** @type {string[]} */
  tokens = [];
  /** By the global clock, which a test framework can replace. */
  grantedAt = 0;
  requestedAt = Date.now();
  /** Only of a parked claim. */
  endsAt = 0;
  /** @type {'unwatched' | 'watched' | 'notified'} */
  watch = 'unwatched';
  /** Whether it ignores the waiters ahead of it. */
  passes = false;
  timeout = new TimerGroup();
  /** One timer for the acquire and one for each extension. The last one ends the grant. */
  maxHold = new TimerGroup();
  minHold = new TimerGroup();
  /** @type {FakeJob | undefined} */
  job;
  /**
   * Only of a parked or a resumed claim.
   * @type {FakeTicket | undefined}
   */
  ticket;

  claimant;
  /** The request's ID, which is also the grant's. */
  id;
  command;
  /** The claims that stay held until this one stops waiting. */
  within;

  /**
   * @param {Claimant} claimant
   * @param {number} id
   * @param {AcquireCommand} command
   * @param {Claim[]} within
   */
  constructor(claimant, id, command, within) {
    this.claimant = claimant;
    this.id = id;
    this.command = command;
    this.within = within;
  }

  /** Its client's name in a message. */
  get title() {
    return [this.claimant.label, this.command.who].filter(Boolean).join(' for ');
  }

  get names() {
    return this.command.locks.map(({ name }) => name);
  }
}

/** Holders and waiters of one name, in the order of their arrival. */
class FakeLock {
  /** @type {Map<Claim, LockSpec>} */
  holders = new Map();
  /** @type {Map<Claim, LockSpec>} */
  waiters = new Map();

  get isUnused() {
    return this.holders.size === 0 && this.waiters.size === 0;
  }

  /** A semaphore's limit: the lowest among its holders. */
  get limit() {
    const limits = [...this.holders.values()].flatMap(({ limit }) => limit ?? []);
    return limits.length > 0 ? Math.min(...limits) : undefined;
  }

  /** Whether another holder is to be notified. A semaphore asks only for the permits it lacks. */
  get isWanted() {
    if (this.waiters.size === 0) {
      return false;
    }
    const [[first, { mode, limit = 1 }]] = this.waiters;
    if (mode !== 'permits') {
      return true;
    }
    const staying = [...this.holders].filter(
      ([holder]) =>
        holder.watch !== 'notified' || holder.state === 'lingers' || first.within.includes(holder),
    );
    const needed = [...staying, ...this.waiters].reduce((n, [, { permits = 1 }]) => n + permits, 0);
    return needed > Math.min(limit, this.limit ?? limit);
  }

  /**
   * Reports whether the name is in use as a semaphore and the spec is for a lock, or the reverse.
   * @param {LockSpec} spec
   */
  isOtherKind(spec) {
    const [holder] = this.holders.values();
    const [waiter] = this.waiters.values();
    const current = holder ?? waiter ?? spec;
    return (current.mode === 'permits') !== (spec.mode === 'permits');
  }

  /**
   * Returns the holders whose lock a claim re-enters, because they have the same candidate.
   * @param {Claim} claim
   */
  reenteredBy({ claimant, command: { candidate } }) {
    if (!candidate) {
      return [];
    }
    return [...this.holders.keys()].filter(
      holder =>
        holder.state === 'holds' &&
        holder.claimant === claimant &&
        holder.command.candidate === candidate,
    );
  }

  /**
   * Names who keeps a claim from this lock, as a node does.
   * @param {Claim} claim
   * @param {LockSpec} spec
   * @returns {Blocker | undefined}
   */
  blockerOf(claim, spec) {
    const { name } = spec;
    const [holder] = this.holders.keys();
    if (holder && !fits(spec, [...this.holders.values()])) {
      const { who, why } = holder.command;
      const held = { name, role: 'holder', for_ms: Date.now() - holder.grantedAt };
      if (holder.state !== 'parked') {
        return { ...held, who: holder.title, why };
      }
      return {
        ...held,
        who: who || holder.claimant.label,
        why: why ? `${why} (${DETACHED})` : DETACHED,
        left_ms: holder.endsAt - Date.now(),
      };
    }
    const [first] = this.waiters;
    if (!first || first[0] === claim) {
      return undefined;
    }
    const [waiter, { mode = 'exclusive' }] = first;
    const role = spec.mode === 'shared' && mode === 'exclusive' ? 'writer' : 'waiter';
    return { name, who: waiter.title, role, for_ms: Date.now() - waiter.requestedAt };
  }

  /**
   * Reports whether a waiter must keep waiting.
   * @param {Claim} claim
   * @param {(other: Claim) => boolean} [counts] Selects the holders and waiters to consider.
   */
  blocks(claim, counts = () => true) {
    if (this.reenteredBy(claim).length > 0) {
      return false;
    }
    for (const [waiter, spec] of this.waiters) {
      if (waiter === claim) {
        const held = [...this.holders].filter(([holder]) => counts(holder));
        return !fits(
          spec,
          held.map(([, heldSpec]) => heldSpec),
        );
      }
      if (counts(waiter) && !claim.passes) {
        return true; // no overtaking
      }
    }
    return false;
  }
}

/**
 * @param {LockSpec} spec
 * @param {LockSpec[]} held
 */
function fits(spec, held) {
  switch (spec.mode) {
    case 'shared':
      return held.every(({ mode }) => mode === 'shared');
    case 'permits': {
      const specs = [spec, ...held];
      const used = specs.reduce((sum, { permits = 1 }) => sum + permits, 0);
      return specs.every(({ limit = 1 }) => used <= limit);
    }
    default:
      return held.length === 0;
  }
}

module.exports = { Claim, FakeLock };
