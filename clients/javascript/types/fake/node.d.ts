/** The Network of a fake cluster's clients. */
export class FakeNode {
    /** @param {LockTable} table */
    constructor(table: LockTable);
    isResolving: boolean;
    /** @returns {Address[]} */
    addresses(): Address[];
    /** @returns {Connect} */
    startRound(): Connect;
    /** Gives the clients all messages that are on their way, in order. */
    deliver(): void;
    #private;
}
import type { Address } from '../cluster.js';
import type { Connect } from '../cluster.js';
import type { LockTable } from './table.js';
