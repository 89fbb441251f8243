/** Remembers a client's last warning, for all its connections. */
export class CertificateWatch {
    /** @param {Config} config */
    constructor(config: Config);
    /**
     * Reads the files, and warns if there is something new to say. It never rejects. Concurrent
     * calls share one read, so a stalled disk blocks neither renewals nor the whole thread pool.
     * @returns {Promise<number | undefined>} When the client's own certificate expires.
     */
    check(): Promise<number | undefined>;
    #private;
}
import type { Config } from './config.js';
