/** The Network of a fake cluster's clients. */
export class FakeNode {
    /** @param {LockTable} table */
    constructor(table: LockTable);
    /** @type {Endpoint[]} */
    endpoints: Endpoint[];
    /**
     * @param {Endpoint} _endpoint
     * @param {ConnectionHandler} handler
     * @returns {Connection}
     */
    connect(_endpoint: Endpoint, handler: ConnectionHandler): Connection;
    /** Gives the clients all messages that are on their way, in order. */
    deliver(): void;
    #private;
}
import type { Endpoint } from '../cluster.js';
import type { ConnectionHandler } from '../cluster.js';
import type { Connection } from '../cluster.js';
import type { LockTable } from './table.js';
