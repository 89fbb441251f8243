/** The owner of each job's current slot in one client. */
export class SlotOwners {
    /**
     * Begins a function's tick, which the caller must end, unless another function owns the slot.
     * @param {string} name
     * @param {Function} work
     * @returns {SlotOwner | undefined}
     */
    claim(name: string, work: Function): SlotOwner | undefined;
    /** @param {string} name */
    forget(name: string): void;
    #private;
}
/** A function that has ticked a job. It owns the slot while it waits, and then until the next. */
declare class SlotOwner {
    /** @param {Function} work */
    constructor(work: Function);
    work: Function;
    get isCurrent(): boolean;
    beginTick(): void;
    /** @param {Tick} [tick] The result's, if there is one. */
    endTick(tick?: Tick): void;
    #private;
}
import type { Tick } from './protocol.js';
export {};
