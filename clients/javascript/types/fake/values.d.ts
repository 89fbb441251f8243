/** @import { StoreCommand, StoredValue } from '../protocol.js' */
/** The values that holders have stored in the fake. They outlive the grants. */
export class Values {
    /**
     * @param {StoreCommand} command
     * @param {string} token
     */
    store({ name, value, value_base64: base64 }: StoreCommand, token: string): void;
    /**
     * @param {string} name
     * @returns {StoredValue | undefined}
     */
    load(name: string): StoredValue | undefined;
    #private;
}
import type { StoreCommand } from '../protocol.js';
import type { StoredValue } from '../protocol.js';
