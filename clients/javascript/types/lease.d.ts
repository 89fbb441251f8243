/** Bounds the cluster's machine time by the local clock, without asking a node. */
export class Lease {
    /** @param {number} ttl */
    constructor(ttl: number);
    /**
     * Records that a request has renewed the session. The lease counts from the request's first
     * attempt, because a response can be delayed for longer than the TTL.
     * @param {number} sent The local time of the first attempt.
     * @param {number} at The machine time at which the request was applied.
     */
    credit(sent: number, at: number): void;
    /**
     * Reads the clock, and reports whether the session is certainly open.
     * @param {number} [until] A machine time that must also be certainly in the future.
     */
    covers(until?: number): boolean;
    #private;
}
/**
 * Returns how long before the cluster the client gives up a lock: the time to act after a check.
 * @param {number} ttl
 */
export function marginOf(ttl: number): number;
