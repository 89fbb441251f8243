export class LockTable {
    /**
     * Returns a name's state, for reading.
     * @param {string} name
     */
    lock(name: string): FakeLock;
    /** @param {string} name */
    job(name: string): FakeJob;
    /** @param {string} name A job's. */
    nextSlot(name: string): void;
    /**
     * Grants, queues or rejects a new claim.
     * @param {Claim} claim
     * @returns {Result}
     */
    acquire(claim: Claim): Result;
    /**
     * Ends a claim, except for the rest of its min hold.
     * @param {Claim} claim
     */
    release(claim: Claim): void;
    /**
     * Ends a claim and its min hold, and serves the waiters behind it.
     * @param {Claim} claim
     */
    end(claim: Claim): void;
    /**
     * Ends a claim whose caller never received the grant, so nothing has run.
     * @param {Claim} claim
     */
    abandon(claim: Claim): void;
    /**
     * Makes a grant last at least this long. A real client gives up a safety margin early.
     * @param {Claim} claim
     * @param {number} maxHold In milliseconds.
     */
    extend(claim: Claim, maxHold: number): void;
    /** @param {Claim} claim */
    watch(claim: Claim): void;
    /** @param {string} name */
    revoke(name: string): void;
    #private;
}
import { FakeLock } from "./claim.js";
import { FakeJob } from "./jobs.js";
import type { Claim } from './claim.js';
import type { Result } from '../protocol.js';
