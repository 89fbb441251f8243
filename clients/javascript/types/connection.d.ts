/**
 * Returns the network of real nodes.
 * @param {Config} config
 * @returns {Network}
 */
export function socketNetwork(config: Config): Network;
import type { Config } from './config.js';
import type { Network } from './cluster.js';
