// The local lease, as docs/reference/client-protocol.md defines it. Times are in milliseconds.
'use strict';

const { now } = require('./clock.js');

/**
 * Returns how long before the cluster the client gives up a lock: the time to act after a check.
 * @param {number} ttl
 */
function marginOf(ttl) {
  return Math.max(ttl / 10, 200);
}

/**
 * Allows for clocks that drift apart.
 * @param {number} machineTime
 */
function discount(machineTime) {
  return machineTime - machineTime / 1024;
}

/** Bounds the cluster's machine time by the local clock, without asking a node. */
class Lease {
  #ttl;
  /** Machine time t is certainly in the future until the local time #offset + discount(t). */
  #offset = -Infinity;
  /** The machine time until which the session is certainly open. */
  #ends = 0;

  /** @param {number} ttl */
  constructor(ttl) {
    this.#ttl = ttl;
  }

  /**
   * Records that a request has renewed the session. The lease counts from the request's first
   * attempt, because a response can be delayed for longer than the TTL.
   * @param {number} sent The local time of the first attempt.
   * @param {number} at The machine time at which the request was applied.
   */
  credit(sent, at) {
    // fault:javascript-lease-from-response sent -> now()
    this.#offset = Math.max(this.#offset, sent - discount(at));
    this.#ends = Math.max(this.#ends, at + this.#ttl);
  }

  /**
   * Reads the clock, and reports whether the session is certainly open.
   * @param {number} [until] A machine time that must also be certainly in the future.
   */
  covers(until = Infinity) {
    const end = this.#offset + discount(Math.min(this.#ends, until));
    return now() < end - marginOf(this.#ttl);
  }
}

module.exports = { Lease, marginOf };
