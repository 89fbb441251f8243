/**
 * Returns the milliseconds, rounded up.
 * @param {string} what
 * @param {unknown} value
 * @param {number} min
 * @param {number} [max]
 */
export function validateDuration(what: string, value: unknown, min: number, max?: number): number;
/**
 * Rejects a max hold within the safety margin, whose grant would never be valid.
 * @param {unknown} maxHold
 * @param {number} ttl
 */
export function validateMaxHold(maxHold: unknown, ttl: number): number;
/**
 * Returns the number, rounded up.
 * @param {string} what
 * @param {unknown} value
 * @param {number} min
 * @param {number} [max]
 */
export function validateNumber(what: string, value: unknown, min: number, max?: number): number;
/**
 * Rejects unknown options, because a misspelled one would silently have no effect.
 * @template {object} Options
 * @param {Options} options
 * @param {readonly string[]} known
 */
export function validateOptions<Options extends object>(options: Options, known: readonly string[]): Options;
/** @param {AbortSignal | undefined} signal */
export function validateSignal(signal: AbortSignal | undefined): AbortSignal | undefined;
/**
 * @param {string} what
 * @param {unknown} value
 * @param {number} sizeMax In bytes.
 */
export function validateText(what: string, value: unknown, sizeMax: number): string;
/**
 * Returns a value to store, as the fields of the request.
 * @param {unknown} value
 * @returns {{ value: string } | { value_base64: string }}
 */
export function validateValue(value: unknown): {
    value: string;
} | {
    value_base64: string;
};
/**
 * @template Value
 * @param {Value} value What a function has returned under a lock.
 */
export function validateWorkResult<Value>(value: Value): Value;
