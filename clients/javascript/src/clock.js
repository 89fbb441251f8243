// The local clock on which leases run.
'use strict';

const { os, performance } = require('./runtime.js');

/**
 * The interval, in milliseconds, of the one timer that serves all of a session's deadlines. It is
 * well within the safety margin.
 */
const TICK = 50;

// The uptime costs a file read. It is sampled at this interval, and as soon as the wall clock has
// stepped, which hints at sleep. Both are in milliseconds.
const SAMPLE_INTERVAL = 100;
const STEP_MIN = 10;

/**
 * The system's clocks.
 * @typedef {object} ClockSources
 * @property {() => number} running Monotonic milliseconds, without system sleep.
 * @property {() => number} wall Milliseconds with system sleep, which an operator can also set.
 * @property {() => number} uptime Monotonic seconds with system sleep, rounded down.
 */

/**
 * A monotonic clock that includes system sleep, like CLOCK_BOOTTIME, which JavaScript cannot read.
 *
 * Sleep increases the uptime's lead over the running time. But the uptime is rounded down, to
 * hundredths or to whole seconds, so a sample only bounds that lead. Taking the rounding for sleep
 * would move this clock by up to a second, and end a short lease. So only what exceeds the bounds
 * counts. Whole seconds would then hide a sleep that is longer than the safety margin: there, a
 * step of the wall clock counts too, as far as the bounds allow.
 */
class BootClock {
  #sources;
  #slept = 0;
  #hasWholeSeconds = true;
  #leadMin = -Infinity;
  #leadMax = Infinity;
  #sampledRunning = -Infinity;
  #sampledWall = 0;

  /** @param {ClockSources} sources */
  constructor(sources) {
    this.#sources = sources;
  }

  /** Returns milliseconds since an arbitrary moment. */
  now() {
    const wall = this.#sources.wall();
    const running = this.#sources.running();
    const elapsed = running - this.#sampledRunning;
    const wallStep = wall - this.#sampledWall - elapsed;
    if (elapsed < SAMPLE_INTERVAL && Math.abs(wallStep) < STEP_MIN) {
      return running + this.#slept;
    }
    this.#sample();
    return this.#sources.running() + this.#slept;
  }

  #sample() {
    const before = this.#sources.running();
    const wall = this.#sources.wall();
    const uptime = this.#sources.uptime();
    const after = this.#sources.running();

    this.#hasWholeSeconds &&= Number.isInteger(uptime);
    const resolution = this.#hasWholeSeconds ? 1000 : 10;
    const leadMin = uptime * 1000 - after;
    const leadMax = uptime * 1000 + resolution - before;

    const wallStep = wall - this.#sampledWall - (after - this.#sampledRunning);
    const claimed = this.#hasWholeSeconds && wallStep >= STEP_MIN ? wallStep : 0;
    const certain = leadMin - this.#leadMax;
    const possible = leadMax - this.#leadMin;
    const slept = Math.max(0, certain, Math.min(claimed, possible));

    if (slept > 0 || possible < 0) {
      this.#leadMin = leadMin;
      this.#leadMax = leadMax;
    } else {
      this.#leadMin = Math.max(this.#leadMin, leadMin);
      this.#leadMax = Math.min(this.#leadMax, leadMax);
    }
    this.#slept += slept;
    this.#sampledRunning = before;
    this.#sampledWall = wall;
  }
}

const bootClock = new BootClock({
  running: () => performance.now(),
  wall: () => Date.now(),
  uptime: () => os.uptime(),
});

// On other systems, the uptime can follow the wall clock.
const hasBootTime = process.platform === 'linux';

/** Returns the local time: monotonic milliseconds, which on Linux include system sleep. */
function now() {
  return hasBootTime ? bootClock.now() : performance.now();
}

module.exports = { BootClock, TICK, now };
