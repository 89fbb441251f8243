// The fake's jobs. It evaluates no schedule: a job has one open slot, until the test moves it on.
'use strict';

/** @import { JobSpec, Result, RunEnd, Tick } from '../protocol.js' */
/** @import { Claim } from './claim.js' */

/**
 * A run in a job's history.
 * @typedef {object} RecordedRun
 * @property {Date | undefined} slot Undefined without a schedule.
 * @property {RunEnd['result'] | 'running' | 'lost' | 'forced' | 'repeated'} result A run without a
 *   report is `lost`, or `forced` after `revoke`. A slot's second success is `repeated`.
 * @property {string} output The stack of a failure.
 */

/** The latest time that a Date can have. */
const NEVER = 8.64e15;
const SECOND = 1000;

class FakeJob {
  /** The open slot, as a Unix time in milliseconds. */
  slot = Math.floor(Date.now() / SECOND) * SECOND;
  /** @type {Map<Claim, RecordedRun>} */
  runs = new Map();

  /** @type {JobSpec | undefined} */
  #stored;
  /** The latest slot that has succeeded. */
  #done = -Infinity;
  /**
   * The ticks that wait or run, with their slots.
   * @type {Map<Claim, number>}
   */
  #ticks = new Map();

  /** Opens the next slot, and returns the waiting ticks whose window that ends. */
  nextSlot() {
    this.slot = Math.max(this.slot + SECOND, Math.floor(Date.now() / SECOND) * SECOND);
    return [...this.#ticks.keys()].filter(
      ({ state, command }) => state === 'waits' && !command.job?.force,
    );
  }

  /**
   * @param {Claim} claim
   * @returns {Result | undefined} The refusal, unless the claim can go on to its lock.
   */
  admit(claim) {
    const given = claim.command.job;
    if (!given?.schedule) {
      return undefined;
    }
    const stored = this.#stored ?? given;
    const isReplaced = given.replaces === stored.schedule && given.schedule !== stored.schedule;
    if (describe(given) !== describe(stored) && !isReplaced) {
      const error = `the job has two schedules: ${describe(stored)}, and ${describe(given)}`;
      return { status: 'bad_tick', error, tick: tickOf('conflict', this.slot) };
    }
    this.#stored = given;
    const isClaimed = [...this.#ticks.values()].includes(this.slot);
    this.#ticks.set(claim, this.slot);
    return (
      this.refusalIfDone(claim) ??
      (isClaimed && !given.force ? notDue('claimed', this.slot) : undefined)
    );
  }

  /**
   * A late report can complete a slot even while its retry waits for the lock.
   * @param {Claim} claim
   */
  refusalIfDone(claim) {
    const slot = this.#ticks.get(claim) ?? Infinity;
    return slot <= this.#done && !claim.command.job?.force ? notDue('done', slot) : undefined;
  }

  /**
   * Records the run of a claim that was just granted.
   * @param {Claim} claim
   */
  start(claim) {
    const slot = this.#ticks.get(claim);
    const tick = slot === undefined ? undefined : tickOf('due', slot);
    this.runs.set(claim, { slot: tick && new Date(tick.slot_ms), result: 'running', output: '' });
    return tick;
  }

  /**
   * Handles the end of a claim.
   * @param {Claim} claim
   * @param {'lost' | 'forced'} result For a run that has not been reported.
   */
  remove(claim, result) {
    this.#ticks.delete(claim);
    const run = this.runs.get(claim);
    if (run?.result === 'running') {
      run.result = result;
    }
  }

  /**
   * Sets a run's result, and reports false if it already had its client's.
   * @param {string} token
   * @param {RunEnd} end
   */
  report(token, { result, output = '' }) {
    const [, run] = [...this.runs].find(([claim]) => claim.tokens[0] === token) ?? [];
    if (!run || !['running', 'lost', 'forced'].includes(run.result)) {
      return false;
    }
    run.output = result === 'stopped' ? '' : output;
    if (result === 'ok' && run.slot) {
      const slot = run.slot.getTime();
      const isRepeat = [...this.runs.values()].some(
        other => other.result === 'ok' && other.slot?.getTime() === slot,
      );
      run.result = isRepeat ? 'repeated' : 'ok';
      this.#done = Math.max(this.#done, slot);
    } else if (result !== 'interrupted' || run.result !== 'forced') {
      run.result = result;
    }
    return true;
  }
}

/** @param {JobSpec} spec */
function describe({ schedule, tz }) {
  return `"${schedule}" in ${tz}`;
}

/**
 * @param {string} verdict
 * @param {number} slot
 * @returns {Tick}
 */
function tickOf(verdict, slot) {
  return { verdict, slot_ms: slot, deadline_ms: NEVER };
}

/**
 * @param {'done' | 'claimed'} verdict
 * @param {number} slot
 * @returns {Result}
 */
function notDue(verdict, slot) {
  return {
    status: 'not_due',
    error: `not due: the slot is ${verdict}`,
    tick: tickOf(verdict, slot),
  };
}

module.exports = { FakeJob };
