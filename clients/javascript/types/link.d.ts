/**
 * What a link needs from its session.
 */
export type LinkOwner = {
    /**
     * A clock that stops while the event loop is blocked.
     */
    awakeTime: number;
    /**
     * Returns the first line for a connection.
     */
    openLine: () => string;
    receive: (message: Message) => void;
    /**
     * Every node has refused the session for good.
     */
    rejected: (failure: Result) => void;
};
/** Keeps a session connected to the best node. */
export class Link {
    /**
     * Starts to connect.
     * @param {Cluster} cluster
     * @param {number} ttl
     * @param {LinkOwner} owner
     */
    constructor(cluster: Cluster, ttl: number, owner: LinkOwner);
    /** Whether the current node serves the session, so that requests can be written. */
    isReady: boolean;
    /**
     * Sends a line, or drops it if no node is ready. The session resends after the next `opened`.
     * @param {string} line
     */
    write(line: string): void;
    /**
     * Records a response. Only a fast one resets the timeout, because the cluster might be slow.
     * @param {number} written When its request was written to this connection.
     */
    responded(written: number): void;
    /**
     * Checks the deadlines, and starts a round if the node is slow or another might be better.
     * @param {number} oldest When the oldest request without a response was written, or Infinity.
     */
    tick(oldest: number): void;
    /**
     * Describes each address's latest failure.
     * @returns {{ error: string, cause: unknown }}
     */
    describeFailures(): {
        error: string;
        cause: unknown;
    };
    close(): void;
    #private;
}
import type { Message } from './protocol.js';
import type { Result } from './protocol.js';
import type { Cluster } from './cluster.js';
