/**
 * The system's clocks.
 */
export type ClockSources = {
    /**
     * Monotonic milliseconds, without system sleep.
     */
    running: () => number;
    /**
     * Milliseconds with system sleep, which an operator can also set.
     */
    wall: () => number;
    /**
     * Monotonic seconds with system sleep, rounded down.
     */
    uptime: () => number;
};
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
export class BootClock {
    /** @param {ClockSources} sources */
    constructor(sources: ClockSources);
    /** Returns milliseconds since an arbitrary moment. */
    now(): number;
    #private;
}
/** Returns the local time: monotonic milliseconds, which on Linux include system sleep. */
export function now(): number;
