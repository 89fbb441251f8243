// The fake's jobs. It evaluates no schedule: a job has one open slot, until the test moves it on.
'use strict';

const { ANY_PROCESS } = require('../fingerprint.js');

/** @import { Result, RunEnd, Tick } from '../protocol.js' */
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

  /**
   * The open slot's valid ticks, even those that have ended.
   * @type {Claim[]}
   */
  #seen = [];
  /** The latest slot that has succeeded. */
  #done = -Infinity;
  /**
   * The ticks that wait or run, with their slots.
   * @type {Map<Claim, number>}
   */
  #ticks = new Map();

  /** Opens the next slot, and returns the waiting ticks whose window that ends. */
  nextSlot() {
    this.#seen = [];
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
    const isClaimed = [...this.#ticks.values()].includes(this.slot);
    this.#ticks.set(claim, this.slot);
    if (given.force) {
      return undefined;
    }
    if (this.#seen.some(other => isOtherWork(claim, other))) {
      return refusal('bad_tick', 'other_work', this.slot, 'the slot was used for other work');
    }
    this.#seen.push(claim);
    if (isClaimed && this.slot > this.#done) {
      return refusal('not_due', 'claimed', this.slot, 'another tick has the slot');
    }
    return this.refusalIfEnded(claim);
  }

  /**
   * A late report can complete a slot even while its retry waits for the lock.
   * @param {Claim} claim
   */
  refusalIfEnded(claim) {
    const slot = this.#ticks.get(claim);
    const { force, attempts = Infinity } = claim.command.job ?? {};
    if (slot === undefined || force) {
      return undefined;
    }
    if (slot <= this.#done) {
      return refusal('not_due', 'done', slot, 'the slot has succeeded');
    }
    const started = [...this.runs.values()].filter(
      run => run.slot?.getTime() === slot && run.result !== 'not_started',
    );
    return started.length >= attempts
      ? refusal('busy', 'exhausted', slot, 'the slot has used all its attempts')
      : undefined;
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

/**
 * Each client stands for another process, with objects of its own.
 * @param {Claim} a
 * @param {Claim} b
 */
function isOtherWork(a, b) {
  const [first, second] = [a.command.job, b.command.job];
  const isComparable = first?.caller === ANY_PROCESS || a.claimant === b.claimant;
  return isComparable && first?.caller === second?.caller && first?.work !== second?.work;
}

/**
 * @param {string} verdict
 * @param {number} slot
 * @returns {Tick}
 */
function tickOf(verdict, slot) {
  return { verdict, slot_ms: slot, deadline_ms: NEVER, next_ms: NEVER };
}

/**
 * @param {string} status
 * @param {string} verdict
 * @param {number} slot
 * @param {string} error
 * @returns {Result}
 */
function refusal(status, verdict, slot, error) {
  return { status, error, tick: tickOf(verdict, slot) };
}

module.exports = { FakeJob };
