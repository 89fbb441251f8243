/** Returns the salt that distinguishes an acquire from the same one by a copy of this process. */
export function newSalt(): number;
/** Returns a session's secret. */
export function newSecret(): string;
