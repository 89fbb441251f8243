/**
 * A file's settings, as they are written.
 */
export type FileSettings = {
    endpoints?: string[];
} & Partial<Record<ScalarKey, string>>;
export type ScalarKey = "backend" | "ca" | "cert" | "key" | "token-file";
/**
 * Reports whether a secret was pasted instead of a file's name, which errors would then show.
 * @param {string} value
 */
export function isSecret(value: string): boolean;
/**
 * @param {string} file The name for errors.
 * @param {Uint8Array} bytes
 * @returns {FileSettings | undefined} Undefined if the file configures a node.
 */
export function parseConfigFile(file: string, bytes: Uint8Array): FileSettings | undefined;
/**
 * @param {string} address
 * @returns {Endpoint | undefined} Undefined unless the address is HOST:PORT.
 */
export function parseEndpoint(address: string): Endpoint | undefined;
import type { Endpoint } from './cluster.js';
