/**
 * The absolute names of the files with the credentials.
 */
export type Credentials = {
    ca?: string | undefined;
    cert?: string | undefined;
    key?: string | undefined;
    tokenFile?: string | undefined;
};
export type Config = Credentials & {
    endpoints: Endpoint[];
    usesTls: boolean;
};
export type ConfigFile = {
    name: string;
    settings: FileSettings;
};
/**
 * @param {string | readonly string[] | undefined} givenEndpoints
 * @param {ClientOptions} options
 * @returns {Config}
 */
export function resolveConfig(givenEndpoints: string | readonly string[] | undefined, options: ClientOptions): Config;
import type { Endpoint } from './cluster.js';
import type { FileSettings } from './config-file.js';
import type { ClientOptions } from './settings.js';
