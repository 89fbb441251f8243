// Functions cannot be compared across processes, and one that is defined again for each slot is
// still the same work. So a client compares only the functions that tick one slot of a job.
'use strict';

/** @import { Tick } from './protocol.js' */

// A tick belongs to the next slot if it is early by up to 2 s, and a quarter of the interval.
const EARLY_MAX = 2000;
const EARLY_PARTS = 4;

/** A function that has ticked a job. It owns the slot while it waits, and then until the next. */
class SlotOwner {
  #waiting = 0;
  /** A Unix time in milliseconds. */
  #until = -Infinity;

  /** @param {Function} work */
  constructor(work) {
    this.work = work;
  }

  get isCurrent() {
    return this.#waiting > 0 || Date.now() < this.#until;
  }

  beginTick() {
    this.#waiting++;
  }

  /** @param {Tick} [tick] The result's, if there is one. */
  endTick(tick) {
    this.#waiting--;
    if (tick?.next_ms) {
      this.#until = tick.next_ms - Math.min(EARLY_MAX, (tick.next_ms - tick.slot_ms) / EARLY_PARTS);
    }
  }
}

/** The owner of each job's current slot in one client. */
class SlotOwners {
  /** @type {Map<string, SlotOwner>} */
  #byName = new Map();
  #sweepSize = 0;

  /**
   * Begins a function's tick, which the caller must end, unless another function owns the slot.
   * @param {string} name
   * @param {Function} work
   * @returns {SlotOwner | undefined}
   */
  claim(name, work) {
    this.#sweep();
    const last = this.#byName.get(name);
    const owner = last?.isCurrent ? last : new SlotOwner(work);
    if (owner.work !== work) {
      return undefined;
    }
    this.#byName.set(name, owner);
    owner.beginTick();
    return owner;
  }

  /** @param {string} name */
  forget(name) {
    this.#byName.delete(name);
  }

  /** Names that are built from arguments might never tick again. */
  #sweep() {
    if (this.#byName.size > this.#sweepSize) {
      this.#byName = new Map([...this.#byName].filter(([, owner]) => owner.isCurrent));
      this.#sweepSize = 2 * this.#byName.size;
    }
  }
}

module.exports = { EARLY_MAX, SlotOwners };
