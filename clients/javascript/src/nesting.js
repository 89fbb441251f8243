// Nothing starts inside a lost lock, and work that has already started is told to stop.
'use strict';

const { namesOf } = require('./results.js');

/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */

/** A session, a grant, and the proof that its holder has passed it on. */
const CHAIN_WORD = /^([1-9]\d{0,19}):([1-9]\d{0,19}):[\da-f]{1,16}$/i;

/** Watches the holds that enclose an unfinished acquire, or running work. */
class Nesting {
  #holds;
  #onLoss;
  /**
   * The first loss. It stays, or an abort listener could hide it by releasing the lost grant.
   * @type {Result | undefined}
   */
  #loss;

  /**
   * Starts to watch. `end` must follow.
   * @param {readonly Hold[]} holds
   * @param {(loss: Result) => void} [onLoss]
   */
  constructor(holds, onLoss) {
    this.#holds = holds.filter(hold => !hold.isReleased);
    this.#onLoss = onLoss;
    for (const hold of this.#holds) {
      hold.nested ??= new Set();
      hold.nested.add(this);
    }
  }

  /** Reads the clock, and returns the loss of an enclosing hold, if there has been one. */
  check() {
    for (const hold of this.#holds) {
      if (!hold.isReleased) {
        hold.holds.check(hold);
        this.notice(hold);
      }
    }
    return this.#loss;
  }

  /** Like `check`, for a loss that the program is about to see. */
  report() {
    const loss = this.check();
    if (loss) {
      this.#holds.forEach(hold => hold.inferLoss());
    }
    return loss;
  }

  /**
   * Records the loss of an enclosing hold, or a loss of which its work was told.
   * @param {Hold} hold
   */
  notice({ ended, locks, nesting }) {
    if (this.#loss) {
      return;
    }
    this.#loss =
      ended?.status === 'lost'
        ? { status: 'lost', error: `the enclosing lock ${namesOf(locks)}: ${ended.error}` }
        : nesting && nesting.#loss;
    if (this.#loss) {
      this.#onLoss?.(this.#loss);
    }
  }

  end() {
    this.#holds.forEach(hold => hold.nested?.delete(this));
  }
}

/**
 * Returns the holds, and the unreleased ones that enclose them at any depth, outermost first.
 * @param {readonly Hold[]} holds
 */
function withEnclosing(holds) {
  /** @type {Set<Hold>} */
  const found = new Set();
  for (const hold of holds.toReversed()) {
    if (!found.has(hold)) {
      found.add(hold);
      // fault:javascript-within-not-inherited hold.within -> []
      const outer = hold.within.filter(each => !each.isReleased);
      outer.reverse().forEach(each => found.add(each));
    }
  }
  return [...found].reverse();
}

/** Returns the grants of the enclosing `lockd run` commands. A node would reject a malformed one. */
function inheritedChain() {
  return (process.env.LOCKD_WITHIN ?? '').split(/\s+/).filter(word => {
    const ids = CHAIN_WORD.exec(word)?.slice(1);
    return ids?.every(id => BigInt(id) < 2n ** 64n);
  });
}

module.exports = { Nesting, inheritedChain, withEnclosing };
