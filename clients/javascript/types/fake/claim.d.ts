/**
 * The session behind a claim.
 */
export type Claimant = {
    ttl: number;
    notify: (event: Message) => void;
    /**
     * Called when a claim is no longer the session's.
     */
    forget: (claim: Claim) => void;
};
/** @import { AcquireCommand, LockSpec, Message } from '../protocol.js' */
/** @import { FakeJob } from './jobs.js' */
/**
 * The session behind a claim.
 * @typedef {object} Claimant
 * @property {number} ttl
 * @property {(event: Message) => void} notify
 * @property {(claim: Claim) => void} forget Called when a claim is no longer the session's.
 */
/** One acquire, from its request until it neither waits nor holds. */
export class Claim {
    /**
     * @param {Claimant} claimant
     * @param {number} id
     * @param {AcquireCommand} command
     * @param {Claim[]} within
     */
    constructor(claimant: Claimant, id: number, command: AcquireCommand, within: Claim[]);
    /**
     * A claim `lingers` after its release, until its min hold ends.
     * @type {'waits' | 'holds' | 'lingers' | 'ended'}
     */
    state: "waits" | "holds" | "lingers" | "ended";
    /** @type {string[]} */
    tokens: string[];
    /** @type {'unwatched' | 'watched' | 'notified'} */
    watch: "unwatched" | "watched" | "notified";
    timeout: TimerGroup;
    /** One timer for the acquire and one for each extension. The last one ends the grant. */
    maxHold: TimerGroup;
    minHold: TimerGroup;
    /** @type {FakeJob | undefined} */
    job: FakeJob | undefined;
    claimant: Claimant;
    /** The request's ID, which is also the grant's. */
    id: number;
    command: AcquireCommand;
    /** The claims that stay held until this one stops waiting. */
    within: Claim[];
    get names(): string[];
}
/** Holders and waiters of one name, in the order of their arrival. */
export class FakeLock {
    /** @type {Map<Claim, LockSpec>} */
    holders: Map<Claim, LockSpec>;
    /** @type {Map<Claim, LockSpec>} */
    waiters: Map<Claim, LockSpec>;
    get isUnused(): boolean;
    /** A semaphore's limit: the lowest among its holders. */
    get limit(): number | undefined;
    /** Whether another holder is to be notified. A semaphore asks only for the permits it lacks. */
    get isWanted(): boolean;
    /**
     * Reports whether the name is in use as a semaphore and the spec is for a lock, or the reverse.
     * @param {LockSpec} spec
     */
    isOtherKind(spec: LockSpec): boolean;
    /**
     * Returns the holders whose lock a claim re-enters, because they have the same owner.
     * @param {Claim} claim
     */
    reenteredBy({ claimant, command: { owner } }: Claim): Claim[];
    /**
     * Reports whether a waiter must keep waiting.
     * @param {Claim} claim
     * @param {(other: Claim) => boolean} [counts] Selects the holders and waiters to consider.
     */
    blocks(claim: Claim, counts?: (other: Claim) => boolean): boolean;
}
import type { Message } from '../protocol.js';
import { TimerGroup } from "./timers.js";
import type { FakeJob } from './jobs.js';
import type { AcquireCommand } from '../protocol.js';
import type { LockSpec } from '../protocol.js';
