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
 * Reports whether an acquire failed because another holder has the lock.
 * @param {Result} result
 */
export function isBusy(result: Result): boolean;
/**
 * Reports whether a result is a node's, and not a local failure.
 * @param {Result} result
 */
export function isFromNode(result: Result): boolean;
/**
 * Returns the result that says why a lock was lost.
 * @param {string} why
 * @returns {Result}
 */
export function lost(why: string): Result;
import type { Result } from './protocol.js';
import errors = require("./errors.js");
