// The local lease, as docs/reference/client-protocol.md defines it. Times are in milliseconds.
'use strict';

const { now } = require('./clock.js');

/**
 * Returns how long before the cluster the client gives up a lock (L3).
 * @param {number} ttl
 */
function marginOf(ttl) {
  return Math.max(ttl / 10, 200);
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

  /** @param {number} ttl */
  constructor(ttl) {
    this.#ttl = ttl;
  }

  /**
   * Records that a request has renewed the session. The lease counts from the request's first
   * attempt (L1), because a response can be delayed for longer than the TTL.
   * @param {number} sent The local time of the first attempt.
   * @param {number} at The machine time at which the request was applied.
   */
  credit(sent, at) {
    // fault:javascript-lease-from-response sent -> sent: now()
    const sample = { sent, at };
    const lead = sample.sent - this.#newest.sent;
    if (lead > 0 || (lead === 0 && at < this.#newest.at)) {
      // fault:javascript-lease-keeps-offset sample -> { at, sent: Math.max(sent, this.deadline(at) + marginOf(this.#ttl)) }
      this.#newest = sample;
    }
  }

  /**
   * Returns when the lease ends for a new grant.
   * @param {number} [until] The machine time at which its max hold ends (L4).
   */
  deadline(until = Infinity) {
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
   * Returns the deadline that follows from one sample.
   * @param {Sample} sample
   * @param {number} until
   */
  bound(sample, until) {
    // L2: a sample counts for at most one TTL, so clock errors cannot accumulate.
    return sample.sent + Math.min(until - sample.at, this.#ttl) - marginOf(this.#ttl);
  }
}

module.exports = { Lease, marginOf };
