// The fake's only source of time. It uses the global timers, which a test framework can replace.
'use strict';

const { TIMER_MAX } = require('../runtime.js');

/** Timers that are canceled together. None keeps the process alive. */
class TimerGroup {
  /** @type {Set<() => void>} */
  #cancels = new Set();

  /** Whether a timer has yet to fire. */
  get isRunning() {
    return this.#cancels.size > 0;
  }

  /**
   * @param {number} delay In milliseconds.
   * @param {() => void} action
   */
  start(delay, action) {
    const { setTimeout, clearTimeout } = globalThis; // the test might swap them before the cancel
    const cancel = () => clearTimeout(timer);
    const fire = () => {
      this.#cancels.delete(cancel);
      if (delay > TIMER_MAX) {
        this.start(delay - TIMER_MAX, action);
      } else {
        action();
      }
    };
    const timer = setTimeout(fire, Math.min(delay, TIMER_MAX));
    timer.unref?.(); // a browser-like test environment returns a number
    this.#cancels.add(cancel);
  }

  cancel() {
    for (const cancel of this.#cancels) {
      cancel();
    }
    this.#cancels.clear();
  }
}

module.exports = { TimerGroup };
