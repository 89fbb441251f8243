/** @import { Link } from './link.js' */
/** @import { Command, Result } from './protocol.js' */
/** One command, from its first attempt to its result. */
export class Request {
    /** @param {Command} command */
    constructor(command: Command);
    /** @readonly */
    readonly command: Command;
    /** 0 until the request is first sent. */
    id: number;
    line: string;
    attempts: number;
    /** The local time of the first attempt. */
    sent: number;
    /** When the line was first written to the current connection, on the session's awake clock. */
    written: number;
    /** The local time at which to send the line again, if the node has asked for that. */
    retryAt: number;
    /**
     * A `done` event that has overtaken the response.
     * @type {Result | undefined}
     */
    earlyResult: Result | undefined;
    /**
     * Receives the result. A request in the background has none.
     * @type {((result: Result) => void) | undefined}
     */
    resolve: ((result: Result) => void) | undefined;
    /**
     * Returns what must execute before the session closes, for this unfinished request. `close` would
     * leave the min hold or the run of a grant that no caller has received, and lose a run's result.
     * @param {boolean} staysOpen Whether `close` has to wait, so that it ends no wait and no grant.
     * @returns {Command | undefined}
     */
    withdrawal(staysOpen: boolean): Command | undefined;
}
/** The requests of a session that have no response yet. */
export class RequestWindow {
    /**
     * @param {Link} link
     * @param {{ awakeTime: number }} clock
     */
    constructor(link: Link, clock: {
        awakeTime: number;
    });
    /** The last event that the session has handled. */
    seen: number;
    /** The ID that the next request gets. */
    get nextId(): number;
    /** The lowest ID without a response. */
    get mark(): number;
    /**
     * Returns the request in flight with this ID, if any.
     * @param {number} id
     */
    get(id: number): Request | undefined;
    /**
     * Sends a request as soon as possible.
     * @param {Request} request
     */
    add(request: Request): void;
    /**
     * Numbers a request and sends it, even if the window is full. Only a renewal may exceed it.
     * @param {Request} request
     */
    issue(request: Request): void;
    /**
     * Stops sending a request, which makes room for others.
     * @param {Request} request
     */
    remove(request: Request): void;
    requests(): Request[];
    /** Stops sending all requests. */
    clear(): void;
    /** Sends everything to a new connection. */
    resendAll(): void;
    /**
     * Resends the requests whose pause has ended. That does not restart the node's timeout, because
     * a partitioned node would respond with `retry` forever.
     * @param {number} time The local time.
     */
    retry(time: number): void;
    /** Returns when the oldest request in flight was written, or Infinity. */
    oldestWritten(): number;
    #private;
}
import type { Command } from './protocol.js';
import type { Result } from './protocol.js';
import type { Link } from './link.js';
