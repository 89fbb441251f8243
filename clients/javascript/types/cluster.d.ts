export type Endpoint = {
    /**
     * HOST:PORT, as it was configured.
     */
    address: string;
    host: string;
    port: number;
};
/**
 * One of an endpoint's IP addresses: the unit of failure and of failover.
 */
export type Address = {
    /**
     * Identifies it, also in errors.
     */
    label: string;
    endpoint: Endpoint;
    ip: string;
    /**
     * It only stands for an endpoint without addresses, and says why.
     */
    unresolved?: Result | undefined;
};
/**
 * How a client reaches its nodes: through sockets, or in memory.
 */
export type Network = {
    /**
     * The last known ones.
     */
    addresses: () => Address[];
    /**
     * Whether a lookup might soon change them.
     */
    isResolving: boolean;
    /**
     * Starts new lookups.
     */
    startRound: (onAnswer: () => void) => Connect;
};
export type Connect = (address: Address, handler: ConnectionHandler) => Connection;
export type Connection = {
    /**
     * Call it only after `upgraded`.
     */
    write: (line: string) => void;
    destroy: () => void;
};
/**
 * A connection never calls its handler from within `Connect`, `write` or `destroy`.
 */
export type ConnectionHandler = {
    /**
     * The node is ready for `open`.
     */
    upgraded: (greeting: Greeting) => void;
    /**
     * A broken connection is an `error` event too.
     */
    receive: (message: Message) => void;
};
/** It outlives the client's sessions. */
export class Cluster {
    /**
     * @param {Network} network
     * @param {string | undefined} id
     */
    constructor(network: Network, id: string | undefined);
    /** @readonly */
    readonly network: Network;
    /** Every `open` names this ID, once it is known. */
    id: string | undefined;
    /** Whether a node has ever served this client. Until then, the endpoints might be wrong. */
    wasReached: boolean;
    /** @param {Address} address */
    suspect({ label }: Address): void;
    /** @param {Address} address */
    acquit({ label }: Address): void;
    /**
     * Returns 0 unless the address is a suspect, and more the later it has failed.
     * @param {Address} address
     * @param {number} time The local time.
     */
    suspicion({ label }: Address, time?: number): number;
    /**
     * Reports whether a node names this cluster, or the client has none yet.
     * @param {Greeting} greeting
     */
    includes({ cluster }: Greeting): boolean;
    /**
     * Chooses the cluster of the lowest address, unless the client has one. If the endpoints name
     * several clusters, all clients then choose the same one, in whatever order they list them.
     * @param {{ address: Address, greeting: Greeting }[]} nodes
     */
    choose(nodes: {
        address: Address;
        greeting: Greeting;
    }[]): void;
    #private;
}
import type { Result } from './protocol.js';
import type { Greeting } from './upgrade.js';
import type { Message } from './protocol.js';
