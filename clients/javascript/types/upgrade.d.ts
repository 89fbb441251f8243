export type UpgradeResponse = {
    /**
     * Why the node did not upgrade the connection.
     */
    refusal?: Result | undefined;
    /**
     * The ID of the node's cluster, if it has one.
     */
    cluster?: string | undefined;
    /**
     * Whether the node is the leader.
     */
    leads?: boolean | undefined;
};
/** @type {Result} */
export const MALFORMED: Result;
/**
 * @param {string} text
 * @returns {any} Undefined unless the text is a JSON object.
 */
export function parseObject(text: string): any;
/**
 * Parses what the node has sent so far. After an upgrade, it sends nothing until the client does.
 * @param {string} text
 * @returns {UpgradeResponse | undefined} Undefined if the response is incomplete.
 */
export function parseUpgradeResponse(text: string): UpgradeResponse | undefined;
/**
 * @typedef {object} UpgradeResponse
 * @property {Result} [refusal] Why the node did not upgrade the connection.
 * @property {string} [cluster] The ID of the node's cluster, if it has one.
 * @property {boolean} [leads] Whether the node is the leader.
 */
/**
 * @param {string} address
 * @param {string | undefined} token
 */
export function upgradeRequest(address: string, token: string | undefined): string;
import type { Result } from './protocol.js';
