/** Declares a client's jobs in brief sessions of their own, which keep no process alive. */
export class Declarations {
    /** @param {() => Session} newSession Returns a background session. */
    constructor(newSession: () => Session);
    /**
     * Declares a job, unless one with the same terms has been added.
     * @param {JobSpec} terms
     * @param {() => JobSpec} withTime
     */
    add(terms: JobSpec, withTime: () => JobSpec): void;
    close(): void;
    #private;
}
import type { JobSpec } from './protocol.js';
import type { Session } from './session.js';
