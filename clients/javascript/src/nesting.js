// Nothing starts inside a lost lock, and work that has already started is told to stop.
'use strict';

const { namesOf } = require('./results.js');

/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */

/** A session, a grant, and the proof that its holder has passed it on. */
const CHAIN_WORD = /^([1-9]\d{0,19}):([1-9]\d{0,19}):[\da-f]{1,16}$/i;

/** Watches the holds that enclose an unfinished acquire, or running work. */
class Nesting {
  /** @type {Hold[]} */
  #holds;
  #onLoss;

  /**
   * Starts to watch. `end` must follow.
   * @param {readonly Hold[]} holds
   * @param {(loss: Result) => void} onLoss Called for each later loss.
   */
  constructor(holds, onLoss) {
    const unreleased = holds.filter(hold => !hold.isReleased);
    // Work stays inside a lost hold even after that is released, and so does what the work starts.
    const inherited = unreleased.flatMap(({ nesting }) =>
      nesting ? nesting.#holds.filter(isLost) : [],
    );
    this.#holds = [...new Set([...inherited, ...unreleased])];
    this.#onLoss = onLoss;
    for (const hold of this.#holds) {
      hold.nested ??= new Set();
      hold.nested.add(this);
    }
  }

  /** Checks the enclosing holds for the program, and returns the loss of one, if one is lost now. */
  check() {
    let loss;
    for (const hold of this.#holds) {
      if (hold.holds.checkForProgram(hold)?.status === 'lost') {
        loss ??= lossOf(hold);
      }
    }
    return loss;
  }

  /** @param {Hold} hold An enclosing one that is no longer valid. */
  notice(hold) {
    if (isLost(hold)) {
      this.#onLoss(lossOf(hold));
    }
  }

  end() {
    this.#holds.forEach(hold => hold.nested?.delete(this));
  }
}

/** @param {Hold} hold */
function isLost(hold) {
  return hold.holds.check(hold)?.status === 'lost';
}

/**
 * @param {Hold} outer
 * @returns {Result}
 */
function lossOf({ locks, failure }) {
  return { status: 'lost', error: `the enclosing lock ${namesOf(locks)}: ${failure?.error}` };
}

/**
 * Records that an inner call fails for an interruption. That ends a worker as a failed check does,
 * even if the enclosing holds are valid again by now.
 * @param {readonly Hold[]} within
 */
function noteInnerLoss(within) {
  within.filter(hold => hold.retention).forEach(hold => hold.noteCheck(true));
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

module.exports = { Nesting, inheritedChain, noteInnerLoss, withEnclosing };
