/**
 * Returns the stacks of an exception and its causes. Other clients can read them, so the error's
 * other properties are left out: an HTTP library puts its credentials there.
 * @param {any} error Anything that was thrown.
 */
export function outputOf(error: any): string;
