export type Endpoint = {
    /**
     * HOST:PORT, as it was configured.
     */
    address: string;
    host: string;
    port: number;
};
/**
 * How a client reaches its nodes: through sockets, or in memory.
 */
export type Network = {
    endpoints: Endpoint[];
    connect: (endpoint: Endpoint, handler: ConnectionHandler) => Connection;
};
export type Connection = {
    /**
     * Call it only after `upgraded`.
     */
    write: (line: string) => void;
    destroy: () => void;
};
/**
 * A connection never calls its handler from within `connect`, `write` or `destroy`.
 */
export type ConnectionHandler = {
    /**
     * The node is ready
     * for `open`.
     */
    upgraded: (cluster: string | undefined, leads?: boolean) => void;
    /**
     * A broken connection is an `error` event too.
     */
    receive: (message: Message) => void;
};
/** What a client knows about its cluster. It outlives the client's sessions. */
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
    /** Whether `survey` must precede the next `open`. */
    get needsSurvey(): boolean;
    /**
     * Chooses the cluster of the lowest endpoint that responds. If the endpoints name several
     * clusters, all clients then choose the same one, in whatever order they list them.
     * @param {Endpoint} reached An endpoint that has already responded.
     * @param {string | undefined} reachedId The cluster that it named.
     */
    survey(reached: Endpoint, reachedId: string | undefined): Promise<void>;
    /**
     * Returns the endpoint of this cluster's leader, if it is among the candidates.
     * @param {Endpoint[]} candidates
     * @param {number} timeout For each of them, in ms.
     */
    findLeader(candidates: Endpoint[], timeout: number): Promise<Endpoint | undefined>;
    #private;
}
import type { Message } from './protocol.js';
