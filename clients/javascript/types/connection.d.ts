/** A Connection to a real node. */
export class SocketConnection {
    /**
     * @param {Address} address
     * @param {Promise<Secrets | Result>} credentials Or why there are none.
     * @param {ConnectionHandler} handler
     */
    constructor(address: Address, credentials: Promise<Secrets | Result>, handler: ConnectionHandler);
    /**
     * Sends a line. All lines of one turn of the event loop share a system call, and usually a
     * Raft entry.
     * @param {string} line
     */
    write(line: string): void;
    destroy(): void;
    #private;
}
import type { Address } from './cluster.js';
import type { Secrets } from './credentials.js';
import type { Result } from './protocol.js';
import type { ConnectionHandler } from './cluster.js';
