/**
 * What a node says about itself when it upgrades a connection.
 */
export type Greeting = {
    /**
     * The ID of the node's cluster, if it has one.
     */
    cluster?: string | undefined;
    role?: string | undefined;
};
/**
 * Either why the node did not upgrade the connection, or its greeting and the bytes after that.
 */
export type UpgradeResponse = {
    refusal: Result;
} | {
    greeting: Greeting;
    rest: Buffer;
};
/** @type {Result} */
export const MALFORMED: Result;
/**
 * What a node says about itself when it upgrades a connection.
 * @typedef {object} Greeting
 * @property {string} [cluster] The ID of the node's cluster, if it has one.
 * @property {string} [role]
 */
/**
 * Either why the node did not upgrade the connection, or its greeting and the bytes after that.
 * @typedef {{ refusal: Result } | { greeting: Greeting, rest: Buffer }} UpgradeResponse
 */
export function newKey(): string;
/**
 * @param {string} text
 * @returns {any} Undefined unless the text is a JSON object.
 */
export function parseObject(text: string): any;
/**
 * Parses what the node has sent so far.
 * @param {Buffer} input
 * @param {string} key The request's.
 * @returns {UpgradeResponse | undefined} Undefined if the response is incomplete.
 */
export function parseUpgradeResponse(input: Buffer, key: string): UpgradeResponse | undefined;
/**
 * @param {string} host The endpoint as it was configured.
 * @param {string} key
 * @param {string | undefined} token
 */
export function upgradeRequest(host: string, key: string, token: string | undefined): string;
import type { Result } from './protocol.js';
