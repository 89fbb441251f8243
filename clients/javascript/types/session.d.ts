/**
 * How long a caller waits: until the deadline, and then for the grace period.
 */
export type CallOptions = {
    /**
     * A local time. By default, the grace period starts immediately.
     */
    deadline?: number | undefined;
    /**
     * On the awake clock. The default is the client's timeout.
     */
    grace?: number | undefined;
    /**
     * Ends the wait early.
     */
    signal?: AbortSignal | undefined;
    /**
     * Called if an acquire has to wait in the lock's queue.
     */
    onQueued?: (() => void) | undefined;
};
/**
 * A caller that waits for a request.
 */
export type Call = {
    options: CallOptions;
    /**
     * On the awake clock.
     */
    began: number;
    graceLeft: number;
};
/** Sends requests until they have a result, and renews itself. */
export class Session {
    /**
     * Starts to connect. Make the first call in the same turn of the event loop.
     * @param {Settings} settings
     * @param {Cluster} cluster
     * @param {{ isBackground?: boolean }} [options] A background session never delays the exit.
     */
    constructor(settings: Settings, cluster: Cluster, { isBackground }?: {
        isBackground?: boolean;
    });
    /** @readonly */
    readonly settings: Settings;
    /** @readonly */
    readonly holds: Holds;
    /**
     * Why the session has ended. It is the result of every further call.
     * @type {Result | undefined}
     */
    ended: Result | undefined;
    /** @type {Closing | undefined} */
    closing: Closing | undefined;
    /** A clock that stops while the event loop is blocked, which is no node's fault. */
    awakeTime: number;
    /** Proves, in a later session, that a run was this session's. */
    get secret(): string;
    /**
     * Sends a command, and resolves to its result or to a local failure. It never rejects.
     * @param {Command} command
     * @param {CallOptions} [options]
     * @returns {Promise<Result>}
     */
    call(command: Command, options?: CallOptions): Promise<Result>;
    /**
     * Sends a command until it has a response, without keeping the process alive.
     * @param {Command} command
     * @param {(result: Result, request: Request) => void} [onResult]
     */
    send(command: Command, onResult?: (result: Result, request: Request) => void): void;
    /**
     * Ends all grants and calls, and then the session in the cluster: see Closing.
     * @param {string} why
     * @param {number} [timeout]
     */
    close(why: string, timeout?: number): Promise<void>;
    /** Returns the first line for a connection. */
    openLine(): string;
    /**
     * Returns the result of a call to which no node has responded in time.
     * @returns {Result}
     */
    unavailable(): Result;
    /**
     * Handles a rejection by every node. An operator might correct that before the lease expires.
     * @param {Result} failure
     */
    rejected(failure: Result): void;
    /**
     * Handles a line from the current node, and ignores unknown events.
     * @param {Message} message
     */
    receive(message: Message): void;
    #private;
}
import type { Settings } from './settings.js';
import { Holds } from "./holds.js";
import type { Result } from './protocol.js';
import { Closing } from "./closing.js";
import type { Command } from './protocol.js';
import { Request } from "./requests.js";
import type { Message } from './protocol.js';
import type { Cluster } from './cluster.js';
