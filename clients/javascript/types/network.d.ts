/** The Network of real nodes. */
export class SocketNetwork {
    /** @param {Config} config */
    constructor(config: Config);
    get isResolving(): boolean;
    addresses(): import("./cluster.js").Address[];
    /** @param {() => void} onAnswer */
    startRound(onAnswer: () => void): Connect;
    #private;
}
import type { Connect } from './cluster.js';
import type { Config } from './config.js';
