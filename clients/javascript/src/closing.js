// `close` frees a session's locks. Another replica would then repeat the slot of a job whose
// function still runs, and that function might hold further locks. So a session stays open until
// each of its runs is released with a result.
'use strict';

const { isFromNode } = require('./results.js');

/** @import { Hold } from './holds.js' */
/** @import { Command, Result } from './protocol.js' */

/** The last commands of a session. */
class Closing {
  #runs;
  #call;
  #onEnd;
  /** The withdrawals are one step, and each run's release is another. */
  #stepsLeft;
  #isConfirmed = true;

  /**
   * @param {Hold[]} runs The holds of the functions that still run.
   * @param {(command: Command) => Promise<Result>} call
   * @param {() => void} onEnd
   */
  constructor(runs, call, onEnd) {
    this.#runs = new Set(runs);
    this.#call = call;
    this.#onEnd = onEnd;
    this.#stepsLeft = 1 + runs.length;
  }

  /** Whether a job's function still runs, for which the session must be renewed. */
  get hasRuns() {
    return this.#runs.size > 0;
  }

  /**
   * Sends one step's commands, and closes the session if it is the last.
   * @param {Command[]} commands
   */
  async step(commands) {
    const results = await Promise.all(commands.map(this.#call));
    this.#isConfirmed &&= results.every(isFromNode);
    if (--this.#stepsLeft === 0) {
      if (this.#isConfirmed) {
        await this.#call({ op: 'close' });
      }
      this.#onEnd();
    }
    return results;
  }

  /**
   * Releases a run that has its result, if the session waits for it.
   * @param {Hold} hold
   */
  async release(hold) {
    if (this.#runs.delete(hold)) {
      const [{ status }] = await this.step([hold.releaseCommand()]);
      hold.isReported = status === 'ok';
    }
  }
}

module.exports = { Closing };
