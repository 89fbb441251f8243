export type RoundOptions = {
    /**
     * For each dial.
     */
    timeout: number;
    /**
     * How long to wait for a better node, or for a lookup.
     */
    linger: number;
    /**
     * A working connection. Only a node with a better role is picked.
     */
    current?: Dial | undefined;
    failed: (address: Address, failure: Result) => void;
    ended: (picked: Dial | undefined, hasTimedOut: boolean) => void;
};
/** A connection to one address, from its dial on. */
export class Dial {
    /**
     * @param {Address} address
     * @param {Connect} connect
     * @param {{ awakeTime: number }} clock
     * @param {() => void} onUpgrade
     */
    constructor(address: Address, connect: Connect, clock: {
        awakeTime: number;
    }, onUpgrade: () => void);
    /** @type {'dialing' | 'upgraded' | 'ended'} */
    state: "dialing" | "upgraded" | "ended";
    /** @type {Greeting} */
    greeting: Greeting;
    dialedAt: number;
    upgradedAt: number;
    /** Whether the round had already dialed the address. */
    isHedge: boolean;
    /**
     * The round sets this, and then the link.
     * @type {(message: Message) => void}
     */
    receive: (message: Message) => void;
    address: Address;
    connection: import("./cluster.js").Connection;
    /** A missing or unknown role counts as `follower`. */
    get role(): string;
    get tier(): number;
    end(): void;
}
/** @type {Result} */
export const NO_RESPONSE: Result;
export class Round {
    /**
     * Starts the lookups. The first `advance` starts to dial.
     * @param {Cluster} cluster
     * @param {{ awakeTime: number }} clock
     * @param {RoundOptions} options
     */
    constructor(cluster: Cluster, clock: {
        awakeTime: number;
    }, options: RoundOptions);
    /** Whether the round only looks for a better node. */
    get isOptional(): boolean;
    /** Does whatever is due. Call it regularly, for the deadlines. */
    advance(): void;
    /** Closes the round's connections. It reports nothing after this. */
    cancel(): void;
    #private;
}
import type { Address } from './cluster.js';
import type { Result } from './protocol.js';
import type { Greeting } from './upgrade.js';
import type { Message } from './protocol.js';
import type { Connect } from './cluster.js';
import type { Cluster } from './cluster.js';
