/** @import { Hold } from './holds.js' */
/** @import { Command, Result, StoreCommand } from './protocol.js' */
/** @import { Request } from './requests.js' */
/** @import { Session } from './session.js' */
/** Sends a grant's stores one at a time, in the order of the calls. */
export class StoreQueue {
    /**
     * @param {Session} session
     * @param {Hold} hold
     */
    constructor(session: Session, hold: Hold);
    /**
     * Resolves to the store's result, or to a failure after the client's timeout. The store then
     * continues, and later ones keep waiting for it.
     * @param {StoreCommand} command
     * @returns {Promise<Result>}
     */
    add(command: StoreCommand): Promise<Result>;
    #private;
}
import type { StoreCommand } from './protocol.js';
import type { Result } from './protocol.js';
import type { Session } from './session.js';
import type { Hold } from './holds.js';
