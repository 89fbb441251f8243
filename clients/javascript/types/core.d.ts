/** The part of a client that its locks share: one session after another. */
export class Core {
    /**
     * @param {Settings} settings
     * @param {Network} network
     */
    constructor(settings: Settings, network: Network);
    /** @readonly */
    readonly settings: Settings;
    /** @readonly */
    readonly reports: Reports;
    /** @readonly */
    readonly declarations: Declarations;
    /** @readonly */
    readonly slotOwners: SlotOwners;
    get isClosed(): boolean;
    /** Returns the current session, which is a new one if the last has ended. */
    session(): Session;
    /**
     * @param {string} name
     * @returns {Promise<LockState>}
     */
    inspect(name: string): Promise<LockState>;
    close(): Promise<void>;
    #private;
}
/** @import { Network } from './cluster.js' */
/** @import { LockState } from './protocol.js' */
/** @import { Settings } from './settings.js' */
/** The key of an internal client option: the Network to use instead of sockets. */
export const kNetwork: unique symbol;
import type { Settings } from './settings.js';
import { Reports } from "./reports.js";
import { Declarations } from "./declarations.js";
import { SlotOwners } from "./slot-owners.js";
import { Session } from "./session.js";
import type { LockState } from './protocol.js';
import type { Network } from './cluster.js';
