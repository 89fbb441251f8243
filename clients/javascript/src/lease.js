import os from 'node:os';

let ahead = 0, lastRead = { running: -Infinity, wall: 0 }; // the uptime's lead over performance.now()

// now returns monotonic milliseconds that include system sleep, which performance.now() omits on
// Linux. The uptime includes it, but costs a file read: the wall clock hints when to read it again.
export function now() {
  const running = performance.now(), wall = Date.now();
  if (process.platform === 'linux' && Math.max(running - lastRead.running, Math.abs(wall - lastRead.wall)) >= 10) {
    ahead = Math.max(ahead, os.uptime() * 1000 - performance.now());
    lastRead = { running, wall };
  }
  return performance.now() + ahead;
}

export const marginOf = ttl => Math.max(ttl / 10, 200); // time to act after a check
const discount = machineTime => machineTime - machineTime / 1024; // clocks drift

/** A Lease bounds the cluster's machine time by the local clock: see docs/reference/client-protocol.md. */
export class Lease {
  #ttl; #offset = -Infinity; #ends = 0;
  constructor(ttl) { this.#ttl = ttl; }

  /** Records that a request first sent at local time sent was applied at machine time at. */
  credit(sent, at) {
    // fault:javascript-lease-from-response sent -> now()
    this.#offset = Math.max(this.#offset, sent - discount(at));
    this.#ends = Math.max(this.#ends, at + this.#ttl);
  }

  /** Reports whether the session is certainly open, and machine time certainly before until. */
  covers(until = Infinity) {
    return now() < this.#offset + discount(Math.min(this.#ends, until)) - marginOf(this.#ttl);
  }
}
