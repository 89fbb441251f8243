/**
 * The contents of the files.
 */
export type Secrets = {
    token?: string | undefined;
    /**
     * Absent without TLS.
     */
    tls?: {
        ca?: string;
        cert?: string;
        key?: string;
    } | undefined;
};
/** Reads a client's files one at a time, so a stalled disk occupies only one of libuv's threads. */
export class CredentialReader {
    /** @param {Config} config */
    constructor(config: Config);
    /**
     * Resolves to the files' contents. If reading fails or stalls, it resolves to their last
     * contents, or to the failure if there are none.
     * @returns {Promise<Secrets | Result>}
     */
    read(): Promise<Secrets | Result>;
    #private;
}
import type { Result } from './protocol.js';
import type { Config } from './config.js';
