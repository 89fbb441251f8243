// Work is the code that runs under a grant: the function of `run` or of a job, or an `await using`
// block. It can rely on any lock of its client, so a close releases none while it runs (R4).
'use strict';

const { Nesting } = require('./nesting.js');
const { namesOf } = require('./results.js');
const { TIMER_MAX, timers, warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */
/** @import { Result } from './protocol.js' */

/** A client's work, which can outlive its grant and its session. */
class RunningWork {
  /** @type {Set<Hold>} */
  #running = new Set();
  /** Also counts the work that has returned, until it has released and reported. */
  #unfinished = 0;
  /** The part of `#unfinished` that is not an `await using` block. */
  #functions = 0;
  /** @type {(() => void)[]} */
  #waiters = [];
  /** @type {{ reason: Result, onIdle: () => Promise<void> } | undefined} */
  #stop;

  /** Whether any work has yet to return. */
  get isRunning() {
    return this.#running.size > 0;
  }

  /**
   * Reports whether any work but a hold's own has yet to return.
   * @param {Hold} hold
   */
  runsBesides(hold) {
    return this.#running.size > Number(this.#running.has(hold));
  }

  /** Whether all work has returned, released and reported. */
  get isIdle() {
    return this.#unfinished === 0;
  }

  /**
   * Reports whether an acquire is nested in running work.
   * @param {readonly Hold[]} within
   */
  encloses(within) {
    return within.some(hold => this.#running.has(hold));
  }

  /**
   * Records that work starts under a hold. `finish` must follow, once.
   * @param {Hold} hold
   */
  begin(hold) {
    hold.hasWork = true;
    this.#running.add(hold);
    this.#unfinished++;
    this.#functions += hold.isInBlock ? 0 : 1;
    // fault:javascript-inner-work-not-told hold.within.length > 0 -> false
    if (hold.within.length > 0) {
      hold.nesting = new Nesting(hold.within, loss => {
        hold.enclosingLoss ??= loss;
        hold.holds.stop(hold, loss);
      });
    }
    hold.stoppedBy = this.#stop?.reason;
    const reason = hold.nesting?.check() ?? hold.stoppedBy;
    if (reason) {
      hold.holds.stop(hold, reason);
    }
  }

  /**
   * Records that a hold's work has returned, and settles like its release. The last work of a
   * closed client also waits for the end of the session.
   * @template Value
   * @param {Hold} hold
   * @param {Promise<Value>} release
   */
  async finish(hold, release) {
    this.#running.delete(hold);
    try {
      return await release;
    } finally {
      this.#unfinished--;
      this.#functions -= hold.isInBlock ? 0 : 1;
      if (this.#stop && this.#functions === 0) {
        this.#waiters.splice(0).forEach(wake => wake());
      }
      // fault:javascript-close-ignores-blocks this.isIdle -> this.#functions === 0
      if (this.#stop && this.isIdle) {
        await this.#stop.onIdle();
      }
    }
  }

  /**
   * Asks all work to stop, and resolves once it has finished and `close` has run.
   * @param {Result} reason
   * @param {number} timeout After this many milliseconds, it warns of work that still runs.
   * @param {() => Promise<void>} close
   * @returns {Promise<void>}
   */
  stop(reason, timeout, close) {
    const timer = timers.setTimeout(() => this.#warn(timeout), Math.min(timeout, TIMER_MAX));
    timer.unref();
    return new Promise(resolve => {
      const onIdle = () => {
        timers.clearTimeout(timer);
        return close().then(resolve);
      };
      this.#stop = { reason, onIdle };
      for (const hold of this.#running) {
        hold.stoppedBy = reason;
        hold.holds.stop(hold, reason);
      }
    });
  }

  /**
   * Resolves to whether the stopped functions finish within `timeout` milliseconds. It ignores
   * blocks, because nothing shows whether the caller is inside one.
   * @param {number} timeout
   */
  async awaitFunctions(timeout) {
    if (this.#functions > 0) {
      await new Promise(resolve => {
        const timer = timers.setTimeout(resolve, Math.min(timeout, TIMER_MAX));
        this.#waiters.push(() => resolve(timers.clearTimeout(timer)));
      });
    }
    return this.#functions === 0;
  }

  /** @param {number} timeout */
  #warn(timeout) {
    const [hold] = this.#running;
    if (hold) {
      warn(
        `the work under ${namesOf(hold.locks)} still runs ${timeout} ms after the ` +
          'client was closed: the client keeps its locks until that returns',
      );
    }
  }
}

module.exports = { RunningWork };
