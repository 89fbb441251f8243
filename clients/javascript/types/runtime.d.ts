/** A timer with a longer delay fires immediately. */
export const TIMER_MAX: number;
export const crypto: typeof import("node:crypto");
export const dns: typeof import("node:dns");
export const fs: typeof import("node:fs");
export const net: typeof import("node:net");
export const os: typeof import("node:os");
export const path: import("path").PlatformPath;
export const performance: import("perf_hooks").Performance;
export namespace timers {
    let setImmediate: typeof globalThis.setImmediate;
    let setInterval: typeof globalThis.setInterval;
    let clearInterval: typeof globalThis.clearInterval;
    let setTimeout: typeof globalThis.setTimeout;
    let clearTimeout: typeof globalThis.clearTimeout;
}
export const tls: typeof import("node:tls");
/**
 * Describes why a file could not be read, with the flag to pass if a permission is missing.
 * @param {string} file
 * @param {unknown} error
 */
export function describeReadError(file: string, error: unknown): string;
/**
 * Reports whether the runtime's permission model caused the error.
 * @param {any} error
 */
export function isDenied(error: any): boolean;
/**
 * Returns the message of anything that was thrown. `instanceof Error` would be false for the
 * errors of Node.js itself in Jest's sandbox.
 * @param {any} error
 * @returns {string}
 */
export function messageOf(error: any): string;
/**
 * Reports a problem that no call can reject with.
 * @param {string} message
 */
export function warn(message: string): void;
