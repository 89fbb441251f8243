/**
 * A run in a job's history.
 */
export type RecordedRun = {
    /**
     * Undefined without a schedule.
     */
    slot: Date | undefined;
    /**
     * A run without a
     * report is `lost`, or `forced` after `revoke`. A slot's second success is `repeated`.
     */
    result: RunEnd["result"] | "running" | "lost" | "forced" | "repeated";
    /**
     * The stack of a failure.
     */
    output: string;
};
export class FakeJob {
    /** The open slot, as a Unix time in milliseconds. */
    slot: number;
    /** @type {Map<Claim, RecordedRun>} */
    runs: Map<Claim, RecordedRun>;
    /** Opens the next slot, and returns the waiting ticks whose window that ends. */
    nextSlot(): Claim[];
    /**
     * @param {Claim} claim
     * @returns {Result | undefined} The refusal, unless the claim can go on to its lock.
     */
    admit(claim: Claim): Result | undefined;
    /**
     * A late report can complete a slot even while its retry waits for the lock.
     * @param {Claim} claim
     */
    refusalIfEnded(claim: Claim): Result | undefined;
    /**
     * Records the run of a claim that was just granted.
     * @param {Claim} claim
     */
    start(claim: Claim): Tick | undefined;
    /**
     * Handles the end of a claim.
     * @param {Claim} claim
     * @param {'lost' | 'forced'} result For a run that has not been reported.
     */
    remove(claim: Claim, result: "lost" | "forced"): void;
    /**
     * Sets a run's result, and reports false if it already had its client's.
     * @param {string} token
     * @param {RunEnd} end
     */
    report(token: string, { result, output }: RunEnd): boolean;
    #private;
}
import type { RunEnd } from '../protocol.js';
import type { Claim } from './claim.js';
import type { Result } from '../protocol.js';
import type { Tick } from '../protocol.js';
