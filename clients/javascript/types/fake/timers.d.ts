/** Timers that are canceled together. None keeps the process alive. */
export class TimerGroup {
    /** Whether a timer has yet to fire. */
    get isRunning(): boolean;
    /**
     * @param {number} delay In milliseconds.
     * @param {() => void} action
     */
    start(delay: number, action: () => void): void;
    cancel(): void;
    #private;
}
