// The local lease, as test/conformance/PROTOCOL.md defines it. Times are in milliseconds.
'use strict';

const { now } = require('./clock.js');

/** Enough time to check the clock and then take one action. */
const MARGIN_MIN = 200;
const RENEWAL_INTERVAL_MAX = 10_000;

/**
 * Returns how much earlier than the cluster the client ends what lasts for a span (L3).
 * @param {number} span
 */
function marginOf(span) {
  // fault:javascript-no-margin Math.max(span / 10, MARGIN_MIN) -> 0
  return Math.max(span / 10, MARGIN_MIN);
}

/**
 * An acknowledged request.
 * @typedef {object} Sample
 * @property {number} sent The local time of its first attempt.
 * @property {number} at The machine time at which it was applied.
 */

/** Bounds the cluster's machine time by the local clock, without asking a node. */
class Lease {
  #ttl;
  /** @type {Sample} */
  #newest = { sent: -Infinity, at: 0 };
  /** The local time of the first attempt of the newest successful renewal. */
  #renewed = -Infinity;
  /** The session's last event, according to its renewals. */
  #lastEvent = 0;

  /** @param {number} ttl */
  constructor(ttl) {
    this.#ttl = ttl;
  }

  get renewalInterval() {
    return Math.min(this.#ttl / 3, RENEWAL_INTERVAL_MAX);
  }

  /**
   * Records that a request has renewed the session. The lease counts from the request's first
   * attempt (L1), because a response can be delayed for longer than the TTL.
   * @param {number} sent The local time of the first attempt.
   * @param {number} at The machine time at which the request was applied.
   * @param {number} [lastEvent] Only the response to a successful renewal has it.
   */
  credit(sent, at, lastEvent) {
    if (lastEvent !== undefined) {
      this.#renewed = Math.max(this.#renewed, sent);
      this.#lastEvent = Math.max(this.#lastEvent, lastEvent);
    }
    // fault:javascript-lease-from-response sent -> sent: now()
    const sample = { sent, at };
    const lead = sample.sent - this.#newest.sent;
    if (lead > 0 || (lead === 0 && at < this.#newest.at)) {
      // fault:javascript-lease-keeps-offset sample -> { at, sent: Math.max(sent, this.#newest.sent + at - this.#newest.at) }
      this.#newest = sample;
    }
  }

  /**
   * Reports whether the cluster has kept an interrupted grant that no event has ended. A renewal
   * alone does not show that: a revoke keeps the session, and its event can still be on its way.
   * @param {number} since The local time at which the client noticed the interruption.
   * @param {number} seen The last event that the client has applied.
   */
  revives(since, seen) {
    // fault:javascript-old-renewal-revives this.#renewed >= since -> true
    const isNew = this.#renewed >= since;
    // Another request might have extended the lease, but its response says nothing about events.
    // fault:javascript-stale-renewal-revives this.#renewed -> this.#newest.sent
    const isFresh = now() < this.#renewed + this.#ttl - marginOf(this.#ttl);
    // fault:javascript-revoked-grant-revived seen >= this.#lastEvent -> true
    return isNew && isFresh && seen >= this.#lastEvent;
  }

  /**
   * Returns when the lease ends for a new grant.
   * @param {number} [until] The machine time at which its max hold ends (L4).
   */
  deadline(until = Infinity) {
    // fault:javascript-max-hold-ignored until -> Infinity
    return this.bound(this.#newest, until);
  }

  /**
   * Reads the clock, and reports whether the session is certainly open.
   * @param {number} [until] A machine time that must also be certainly in the future.
   */
  covers(until) {
    return now() < this.deadline(until);
  }

  /**
   * Reports whether most of a max hold's margin would be for time that has passed.
   * @param {number} until The machine time at which it ends.
   */
  isStale(until) {
    const span = until - this.#newest.at;
    return marginOf(span) > MARGIN_MIN && now() - this.#newest.sent > span / 2;
  }

  /**
   * Returns the deadline that follows from one sample.
   * @param {Sample} sample
   * @param {number} until
   */
  bound(sample, until) {
    // L2: a sample counts for at most one TTL, so clock errors cannot accumulate.
    const span = Math.min(until - sample.at, this.#ttl);
    return sample.sent + span - marginOf(span);
  }
}

module.exports = { Lease, MARGIN_MIN, marginOf };
