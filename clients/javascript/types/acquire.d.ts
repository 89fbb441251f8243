export type AcquireOptions = {
    /**
     * How long to wait for the lock, in milliseconds. 0 does not wait.
     */
    timeout?: number | undefined;
    /**
     * Makes the call reject with its reason, within about 50 ms.
     */
    signal?: AbortSignal | undefined;
    /**
     * The grants that you keep until this acquire ends.
     * With them, a deadlock rejects with DeadlockError instead of waiting forever.
     */
    within?: Grant | readonly Grant[] | undefined;
};
/**
 * What a Lock acquires.
 */
export type Target = {
    locks: LockSpec[];
    maxHold?: number | undefined;
    minHold?: number | undefined;
    who?: string | undefined;
    why?: string | undefined;
    /**
     * Makes the acquire a campaign.
     */
    candidate?: string | undefined;
    /**
     * Makes the grant a run of a job. It is called for each request.
     */
    job?: (() => JobSpec) | undefined;
};
/** One call of `acquire`, `tryAcquire` or `run`. It can take several requests and sessions. */
export class Acquisition {
    /**
     * @param {Core} core
     * @param {Target} target
     * @param {AcquireOptions} options
     * @param {number} defaultTimeout
     */
    constructor(core: Core, target: Target, options: AcquireOptions, defaultTimeout: number);
    /**
     * Resolves to the grant, or to a refusal, such as `busy`. Every other failure rejects.
     * @returns {Promise<Grant | Result>}
     */
    run(): Promise<Grant | Result>;
    #private;
}
/** The age, in ms, from which a tick's delay can explain that a node rejects its time. */
export const TICK_AGE_MAX: number;
import { Grant } from "./grant.js";
import type { LockSpec } from './protocol.js';
import type { JobSpec } from './protocol.js';
import type { Result } from './protocol.js';
import type { Core } from './core.js';
