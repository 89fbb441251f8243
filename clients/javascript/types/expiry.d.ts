/** Remembers a client's last warning, for all its connections. */
export class CertificateWatch {
    /** @param {Config} config */
    constructor(config: Config);
    /**
     * Reads the files, and warns if there is something new to say. It never throws.
     * @returns {number | undefined} When the client's own certificate expires.
     */
    check(): number | undefined;
    #private;
}
import type { Config } from './config.js';
