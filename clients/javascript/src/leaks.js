// A grant that no code can release is renewed for as long as its client lives. That deserves a
// warning, but no release: the code that relies on the lock might still run.
'use strict';

const { namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */

/** @type {FinalizationRegistry<Hold>} */
const registry = new FinalizationRegistry(hold => {
  if (!hold.failure) {
    warn(
      `the grant of ${namesOf(hold.locks)} was garbage collected without a release, and is still ` +
        'held: release it, or use run',
    );
  }
});

/** Warns of a session's grants that are dropped while they are valid. */
class LeakWatch {
  /**
   * Most grants end before the next tick, and so cost the garbage collector nothing.
   * @type {Map<Hold, object>}
   */
  #recent = new Map();

  /**
   * @param {Hold} hold
   * @param {object} grant
   */
  add(hold, grant) {
    this.#recent.set(hold, grant);
  }

  /** @param {Hold} hold One that has ended. */
  forget(hold) {
    this.#recent.delete(hold);
  }

  tick() {
    this.#recent.forEach((grant, hold) => registry.register(grant, hold));
    this.#recent.clear();
  }
}

module.exports = { LeakWatch };
