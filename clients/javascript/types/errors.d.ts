/** The base class of every error that this package creates. */
export class LockdError extends Error {
    /**
     * @param {string} message
     * @param {string} code
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code: string, options?: {
        cause?: unknown;
    });
    /**
     * What went wrong, for programs. Unlike the message, it is stable.
     * @readonly
     * @type {string}
     */
    readonly code: string;
}
/** The client was closed, or the event loop has ended. */
export class ClosedError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/** The wait would never end. Release the outer locks and start over. */
export class DeadlockError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/**
 * The request is denied (`forbidden`), or every node has rejected the credentials
 * (`unauthenticated`) or failed TLS verification (`tls`).
 */
export class ForbiddenError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/**
 * An argument or the configuration is wrong (`invalid`), a job's schedule or clock is rejected
 * (`bad_tick`), or the nodes belong to another cluster (`wrong_cluster`). The call had no effect.
 */
export class InvalidError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/**
 * The lease or the max hold has expired, or an operator has released the lock. Recent work might
 * have overlapped with the next holder's.
 */
export class LockLostError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/** Another holder has the lock, and the acquire did not wait (`busy`) or timed out (`timeout`). */
export class NotAcquiredError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/** You have already released the grant. */
export class NotHeldError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/**
 * No node responded in time, so the outcome is unknown: the lock might be free. The message has
 * each node's error.
 */
export class UnavailableError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
/** No endpoint serves the request (`unsupported`), or an upgrade is not finalized (`level`). */
export class UnsupportedError extends LockdError {
    /**
     * @param {string} message
     * @param {string} [code]
     * @param {{ cause?: unknown }} [options]
     */
    constructor(message: string, code?: string, options?: {
        cause?: unknown;
    });
}
