/** The state behind a Grant. It exists from the node's response on, before the Grant does. */
export class Hold {
    /**
     * @param {AcquireCommand} command
     * @param {Granted} granted
     */
    constructor(command: AcquireCommand, granted: Granted);
    /** @readonly */
    readonly id: string;
    /** @readonly */
    readonly tokens: string[];
    /** The machine time at which the max hold ends, or Infinity. */
    until: number;
    /** Whether the caller has received the grant. */
    isDelivered: boolean;
    /**
     * Whether the same owner already held the lock.
     * @readonly
     */
    readonly isReentry: boolean;
    /**
     * Whether a min hold or a job's run would outlast the release.
     * @readonly
     */
    readonly leavesTrace: boolean;
    /** @readonly */
    readonly isRun: boolean;
    /** @readonly */
    readonly tick: import("./protocol.js").Tick | undefined;
    /**
     * The result of the job's run, once it has one.
     * @type {RunEnd | undefined}
     */
    runEnd: RunEnd | undefined;
    /** Whether the release has delivered `runEnd`. */
    isReported: boolean;
    /**
     * Identifies the election and the candidate, if the hold is a term.
     * @readonly
     */
    readonly candidacy: string | undefined;
    /**
     * Why the hold has ended. Once set, it never changes.
     * @type {Result | undefined}
     */
    ended: Result | undefined;
    /**
     * Behind `grant.signal`, from its first use.
     * @type {AbortController | undefined}
     */
    endController: AbortController | undefined;
    /**
     * Behind `grant.wanted`, from its first use.
     * @type {AbortController | undefined}
     */
    wantedController: AbortController | undefined;
    /** Whether the release must cancel a min hold or a run, because no work has begun. */
    get isVoid(): boolean;
    /** @returns {Command} */
    releaseCommand(): Command;
}
/** Tracks a session's holds until they end. */
export class Holds {
    /**
     * @param {number} ttl
     * @param {(command: Command) => void} send Sends a command in the background.
     */
    constructor(ttl: number, send: (command: Command) => void);
    /** @readonly */
    readonly lease: Lease;
    /**
     * Returns the hold for a response. It might already have ended.
     * @param {AcquireCommand} command
     * @param {Granted} granted
     */
    add(command: AcquireCommand, granted: Granted): Hold;
    /**
     * Reads the clock, and drops a delivered hold that has expired.
     * @param {Hold} hold
     * @returns {Result | undefined} Why the hold has ended, if it has.
     */
    check(hold: Hold): Result | undefined;
    /** Checks every hold, unless none can have expired. */
    checkAll(): void;
    /**
     * Extends the lease: see Lease.credit.
     * @param {number} sent
     * @param {number} at
     */
    credit(sent: number, at: number): void;
    /**
     * Ends a hold, and notifies its holder.
     * @param {Hold} hold
     * @param {Result} reason
     */
    end(hold: Hold, reason: Result): void;
    /**
     * Ends a hold, and releases it in the background, because the session might still be open.
     * @param {Hold} hold
     * @param {Result} reason
     */
    drop(hold: Hold, reason: Result): void;
    /**
     * Ends all holds with the session. One that had already expired is still reported as lost.
     * @param {Result} reason
     */
    endAll(reason: Result): void;
    /** Returns the valid holds under which a job's function runs. */
    runs(): Hold[];
    /**
     * Returns the releases of undelivered grants that must precede `close`: see Request.withdrawal.
     * @param {boolean} staysOpen
     */
    withdrawals(staysOpen: boolean): Command[];
    /**
     * Handles the event `lost`.
     * @param {{ grant: string, status: string }} event
     * @param {number} nextId The ID of the session's next request.
     */
    lose({ grant, status }: {
        grant: string;
        status: string;
    }, nextId: number): void;
    /**
     * Forgets the losses whose grants can no longer arrive.
     * @param {number} mark The lowest ID without a response.
     */
    forgetLosses(mark: number): void;
    /**
     * Handles the event `wanted`.
     * @param {{ grant: string }} event
     */
    want({ grant }: {
        grant: string;
    }): void;
    /**
     * Reports whether the candidate of a reentrant grant already leads through this session.
     * @param {Hold} reentry
     */
    leads({ candidacy }: Hold): boolean;
    #private;
}
import type { RunEnd } from './protocol.js';
import type { Result } from './protocol.js';
import type { Command } from './protocol.js';
import type { AcquireCommand } from './protocol.js';
import type { Granted } from './protocol.js';
import { Lease } from "./lease.js";
