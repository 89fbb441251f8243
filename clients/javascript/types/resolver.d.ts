/** Knows the addresses of a client's endpoints. */
export class Resolver {
    /** @param {Endpoint[]} endpoints */
    constructor(endpoints: Endpoint[]);
    get isPending(): boolean;
    /**
     * Looks the names up again. A lookup cannot be canceled, and keeps the process alive. So slow
     * names wait until none is pending: overlapping lookups would keep it alive forever.
     * @param {() => void} onAnswer Called after each lookup that this call starts.
     */
    refresh(onAnswer: () => void): void;
    /** @returns {Address[]} */
    addresses(): Address[];
    #private;
}
import type { Address } from './cluster.js';
import type { Endpoint } from './cluster.js';
