/** The caller of ticks with plain data. Each language hashes its arguments differently. */
export const ANY_PROCESS: "javascript";
/**
 * Returns a tick's `caller` and `work`.
 * @param {unknown[]} args
 * @param {boolean} [isNameBuilt] Such a name stands for the objects, which can be new each time.
 * @param {Function} [rival] The tick's function, if another one has ticked its slot in this client.
 */
export function workOf(args: unknown[], isNameBuilt?: boolean, rival?: Function): {
    caller: string;
    work: string;
};
