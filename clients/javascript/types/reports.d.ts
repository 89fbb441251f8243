/** Delivers the results of a client's runs. */
export class Reports {
    /** @param {() => Session} newSession */
    constructor(newSession: () => Session);
    /**
     * Makes `settled` wait briefly for a run, and returns the function to call when it has a result.
     * @returns {() => void}
     */
    expect(): () => void;
    /**
     * Makes `settled` wait for a delivery.
     * @param {Promise<void>} delivery
     */
    track(delivery: Promise<void>): Promise<void>;
    /** A process usually exits after this, and a run without a result would remain `lost`. */
    settled(): Promise<void>;
    /**
     * Sends a result that no release has delivered, and warns unless a node confirms it in time.
     * @param {Session} session The one that held the grant.
     * @param {ReportCommand} command
     */
    sendLate(session: Session, command: ReportCommand): Promise<void>;
    #private;
}
import type { Session } from './session.js';
import type { ReportCommand } from './protocol.js';
