/**
 * Returns a promise that settles like the given one. If it rejects and no code waits for it, the
 * error goes to `onIgnored` instead of becoming an unhandled rejection.
 * @template Value
 * @param {Promise<Value>} promise
 * @param {(error: unknown) => void} onIgnored
 * @returns {Promise<Value>}
 */
export function catchIfIgnored<Value>(promise: Promise<Value>, onIgnored: (error: unknown) => void): Promise<Value>;
