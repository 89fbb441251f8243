export type ClientOptions = {
    /**
     * How long locks outlive a crashed process, in milliseconds: from 500 to a
     * day. The default is 10,000.
     */
    ttl?: number | undefined;
    /**
     * How long to wait for the first connection, and for the response to
     * any call but a waiting acquire, in milliseconds. The default is 10,000.
     */
    timeout?: number | undefined;
    /**
     * The client's name in listings. The default is host/pid/program.
     */
    label?: string | undefined;
    /**
     * The ID of the only cluster that may serve this client.
     */
    cluster?: string | undefined;
    /**
     * A PEM file with the cluster's CA certificate. It enables TLS.
     */
    ca?: string | undefined;
    /**
     * A PEM file with the client's certificate. It enables TLS.
     */
    cert?: string | undefined;
    /**
     * A PEM file with the key for `cert`.
     */
    key?: string | undefined;
    /**
     * A file with an access token. It needs TLS, except on loopback.
     */
    tokenFile?: string | undefined;
    /**
     * The client configuration file, or its directory.
     */
    config?: string | undefined;
    /**
     * Called after each acquire has settled,
     * in a later turn of the event loop. Nothing waits for a promise that it returns, and its
     * exceptions become process warnings.
     */
    onAcquire?: ((report: AcquireReport) => unknown) | undefined;
};
/**
 * What `onAcquire` learns about one acquire.
 */
export type AcquireReport = {
    /**
     * The locks that were requested.
     */
    names: string[];
    /**
     * How long the call took, in milliseconds.
     */
    wait: number;
    /**
     * `not_acquired` means that another
     * holder had the lock, or that a job was not due. An aborted acquire has `failed`.
     */
    outcome: "acquired" | "not_acquired" | "failed";
    /**
     * Whether the acquire had to wait in the lock's queue.
     */
    queued: boolean;
};
/**
 * Validated options, with their defaults.
 */
export type Settings = {
    ttl: number;
    timeout: number;
    label: string;
    cluster: string | undefined;
    onAcquire: ClientOptions["onAcquire"];
};
/**
 * @param {ClientOptions} options
 * @returns {Settings}
 */
export function settingsOf(options: ClientOptions): Settings;
