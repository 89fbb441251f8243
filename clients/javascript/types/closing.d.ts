/** @import { Hold } from './holds.js' */
/** @import { Command, Result } from './protocol.js' */
/** The last commands of a session. */
export class Closing {
    /**
     * @param {Hold[]} runs The holds of the functions that still run.
     * @param {(command: Command) => Promise<Result>} call
     * @param {() => void} onEnd
     */
    constructor(runs: Hold[], call: (command: Command) => Promise<Result>, onEnd: () => void);
    /** Whether a job's function still runs, for which the session must be renewed. */
    get hasRuns(): boolean;
    /**
     * Sends one step's commands, and closes the session if it is the last.
     * @param {Command[]} commands
     */
    step(commands: Command[]): Promise<Result[]>;
    /**
     * Releases a run that has its result, if the session waits for it.
     * @param {Hold} hold
     */
    release(hold: Hold): Promise<void>;
    #private;
}
import type { Command } from './protocol.js';
import type { Result } from './protocol.js';
import type { Hold } from './holds.js';
