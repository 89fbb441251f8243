/** @type {Result} */
export const RELEASED: Result;
/**
 * Returns a new error for a failed result.
 * @param {Result} result
 * @param {{ cause?: unknown }} [options] Replaces the result's own cause.
 * @returns {errors.LockdError}
 */
export function errorOf({ status, error, cause }: Result, options?: {
    cause?: unknown;
}): errors.LockdError;
/**
 * Reports whether a result is a node's, and not a local failure.
 * @param {Result} result
 */
export function isFromNode(result: Result): boolean;
/**
 * Reports whether an acquire certainly failed: another holder has the lock, or it is a job's tick
 * that is not due or was rejected.
 * @param {Result} result
 */
export function isRefusal(result: Result): boolean;
/**
 * Returns the result that says why a lock was lost.
 * @param {string} why
 * @returns {Result}
 */
export function lost(why: string): Result;
/**
 * Returns the failure of a lookup or a socket, which is temporary unless a permission is missing.
 * @param {unknown} cause
 * @returns {Result}
 */
export function networkFailure(cause: unknown): Result;
import type { Result } from './protocol.js';
import errors = require("./errors.js");
