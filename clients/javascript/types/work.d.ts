/** The caller of ticks with plain data. Each language hashes its arguments differently. */
export const ANY_PROCESS: "javascript";
/**
 * Returns a tick's `caller` and `work`.
 * @param {unknown[]} args
 */
export function workOf(args: unknown[]): {
    caller: string;
    work: string;
};
