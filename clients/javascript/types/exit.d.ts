export type Closable = {
    close(why: string, timeout: number): unknown;
};
/** @param {Closable} session */
export function cancelCloseAtExit(session: Closable): void;
/** @param {Closable} session */
export function closeAtExit(session: Closable): void;
