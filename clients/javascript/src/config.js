// Where a client connects, and as whom. Arguments override LOCKD_* variables, which override
// client.json: see docs/reference/client-configuration.md.
'use strict';

const { NEEDS_FILES, isSecret, parseConfigFile, parseEndpoint } = require('./config-file.js');
const { InvalidError, UnsupportedError } = require('./errors.js');
const { readTextSync } = require('./files.js');
const { describeReadError, fs, isDenied, net, path } = require('./runtime.js');

/** @import { Endpoint } from './cluster.js' */
/** @import { FileSettings } from './config-file.js' */
/** @import { ClientOptions } from './settings.js' */

/**
 * The absolute names of the files with the credentials.
 * @typedef {object} Credentials
 * @property {string} [ca]
 * @property {string} [cert]
 * @property {string} [key]
 * @property {string} [authTokenFile]
 */

/**
 * @typedef {object} Route
 * @property {Endpoint[]} endpoints
 * @property {boolean} endpointsOnly
 * @property {boolean} [isDefault] Whether the user has named no endpoint.
 * @property {boolean} usesTls
 */
/** @typedef {Credentials & Route} Config */
/** @typedef {{ name: string, settings: FileSettings }} ConfigFile */

const DEFAULT_ENDPOINT = '127.0.0.1:7600';
const NODES_URL = /^lockd:\/\/([^/?@]+)\/?$/;
const BACKEND_SCHEMES = ['local', 'redis', 'rediss', 'etcd', 'etcds'];
/** @type {(keyof ClientOptions)[]} */
const CLUSTER_OPTIONS = ['ca', 'cert', 'key', 'authTokenFile', 'cluster', 'endpointsOnly'];

/** As for the flags of `lockd`. */
const TRUE = ['1', 't', 'T', 'true', 'True', 'TRUE'];
const FALSE = ['0', 'f', 'F', 'false', 'False', 'FALSE'];

/** @type {ConfigFile} */
const NO_FILE = { name: '', settings: {} };

/**
 * @param {string | readonly string[] | undefined} givenEndpoints
 * @param {ClientOptions} options
 * @returns {Config | { backend: string }}
 */
function resolveConfig(givenEndpoints, options) {
  const { env } = process;
  const argument = [givenEndpoints ?? []].flat().join(',');
  if (!givenEndpoints && env.LOCKD_BACKEND && env.LOCKD_ENDPOINTS) {
    throw new InvalidError('LOCKD_BACKEND and LOCKD_ENDPOINTS are both set: unset one');
  }
  const url = givenEndpoints ? argument.includes('://') && argument : env.LOCKD_BACKEND;
  if (url && !NODES_URL.test(url)) {
    return backendConfig(url, options);
  }
  const addresses = url || (givenEndpoints ?? (env.LOCKD_ENDPOINTS || undefined));
  const given = {
    ca: resolveFile('ca', options.ca || env.LOCKD_CA),
    cert: resolveFile('cert', options.cert || env.LOCKD_CERT),
    key: resolveFile('key', options.key || env.LOCKD_KEY),
    authTokenFile: resolveFile('authTokenFile', options.authTokenFile || env.LOCKD_AUTH_TOKEN_FILE),
  };

  const isComplete = url || (addresses && given.ca && hasIdentity(given));
  const file = isComplete ? NO_FILE : findFile(options.config, !addresses);
  const { backend } = file.settings;
  if (!addresses && backend && !NODES_URL.test(backend)) {
    return backendConfig(backend, options);
  }

  // Identities are never mixed: the file's auth token would override a given certificate.
  const fromFile = credentialsIn(file);
  const { cert, key, authTokenFile } = hasIdentity(given) ? given : fromFile;
  const ca = given.ca ?? fromFile.ca;
  const named = addresses ?? backend ?? file.settings.endpoints;
  const endpoints = parseEndpoints(named ?? DEFAULT_ENDPOINT);
  const usesTls = Boolean(ca || cert);
  if (!usesTls && (env.LOCKD_FLEET_KEY || env.LOCKD_FLEET_KEY_FILE)) {
    throw new InvalidError(`the environment has a fleet key, but ${NEEDS_FILES}`);
  }
  if (Boolean(cert) !== Boolean(key)) {
    throw new InvalidError('cert and key must be given together');
  }
  if (authTokenFile && !usesTls && !endpoints.every(isLoopback)) {
    throw new InvalidError('an auth token for another host needs TLS: set ca');
  }
  const endpointsOnly =
    givenEndpointsOnly(options) ?? Boolean(!addresses && file.settings['endpoints-only']);
  return { endpoints, endpointsOnly, isDefault: !named, usesTls, ca, cert, key, authTokenFile };
}

/**
 * Its errors do not quote the URL, which can have a password.
 * @param {string} backend
 * @param {ClientOptions} options
 */
function backendConfig(backend, options) {
  const [scheme] = backend.split('://');
  if (scheme === 'mem') {
    throw new UnsupportedError(
      'mem:// would exclude no other client: use local://, or FakeCluster in a test',
    );
  }
  if (!BACKEND_SCHEMES.includes(scheme)) {
    throw new UnsupportedError(
      "a backend's URL must begin with local://, redis://, rediss://, etcd:// or etcds://. " +
        'For a cluster, give HOST:PORT, or a lockd:// URL without parameters',
    );
  }
  const option = CLUSTER_OPTIONS.find(name => options[name] !== undefined && options[name] !== '');
  if (option) {
    throw new InvalidError(
      `${option} applies only to a cluster: put a backend's credentials in its URL`,
    );
  }
  return { backend };
}

/** @param {ClientOptions} options */
function givenEndpointsOnly({ endpointsOnly }) {
  if (typeof endpointsOnly === 'boolean') {
    return endpointsOnly;
  }
  if (endpointsOnly !== undefined) {
    throw new InvalidError('endpointsOnly must be true or false');
  }
  const text = process.env.LOCKD_ENDPOINTS_ONLY;
  if (text && ![...TRUE, ...FALSE].includes(text.trim())) {
    throw new InvalidError('LOCKD_ENDPOINTS_ONLY must be true or false');
  }
  return text ? TRUE.includes(text.trim()) : undefined;
}

/** @param {Credentials} credentials */
function hasIdentity({ cert, key, authTokenFile }) {
  return Boolean(cert || key || authTokenFile);
}

/** @param {Endpoint} endpoint */
function isLoopback({ host }) {
  return host === 'localhost' || host === '::1' || (net.isIPv4(host) && host.startsWith('127.'));
}

/** @param {string | readonly string[]} addresses Each can be a list with commas. */
function parseEndpoints(addresses) {
  const list = [addresses].flat().join(',').replace(NODES_URL, '$1');
  return list.split(',').map((address, index, { length }) => {
    const endpoint = parseEndpoint(address.trim());
    if (!endpoint) {
      throw new InvalidError(
        `endpoint ${index + 1} of ${length} is not HOST:PORT: ` + // it might be a secret
          'endpoints must be a list of HOST:PORT, and options come second',
      );
    }
    return endpoint;
  });
}

/**
 * @param {string} option
 * @param {string | undefined} name
 */
function resolveFile(option, name, directory = '.') {
  if (!name) {
    return undefined;
  }
  if (typeof name !== 'string' || isSecret(name)) {
    throw new InvalidError(`${option} must be the name of a file`);
  }
  return path.resolve(directory, name);
}

/**
 * @param {ConfigFile} file
 * @returns {Credentials}
 */
function credentialsIn({ name, settings }) {
  const directory = path.dirname(name);
  return {
    ca: resolveFile('ca', settings.ca, directory),
    cert: resolveFile('cert', settings.cert, directory),
    key: resolveFile('key', settings.key, directory),
    authTokenFile: resolveFile('auth-token-file', settings['auth-token-file'], directory),
  };
}

/**
 * Touches no file after the one that it uses, because a permission model might deny that.
 * @param {string | undefined} given
 * @param {boolean} needsEndpoints
 * @returns {ConfigFile}
 */
function findFile(given, needsEndpoints) {
  if (given) {
    return readFile(given) ?? rejectNodeFile(given);
  }
  // `lockd serve` reads this variable too.
  const named = process.env.LOCKD_CONFIG && readFile(process.env.LOCKD_CONFIG);
  if (named) {
    return named;
  }
  const standard = standardFiles().find(name => exists(name, needsEndpoints));
  if (!standard) {
    return NO_FILE;
  }
  return readFile(standard) ?? rejectNodeFile(standard);
}

function standardFiles() {
  const { XDG_CONFIG_HOME: xdg = '', HOME: home = process.env.USERPROFILE } = process.env;
  const userDirectory = path.isAbsolute(xdg) ? xdg : home && path.join(home, '.config');
  const directories = userDirectory ? [userDirectory, '/etc'] : ['/etc'];
  return directories.map(directory => path.join(directory, 'lockd', 'client.json'));
}

/**
 * A file that a permission model hides counts as missing, unless it would choose the cluster: the
 * default endpoint might then have other locks than the host's other programs use.
 * @param {string} name
 * @param {boolean} needsEndpoints
 */
function exists(name, needsEndpoints) {
  try {
    fs.statSync(name);
    return true;
  } catch (cause) {
    if (needsEndpoints && isDenied(cause)) {
      const problem = describeReadError(name, cause);
      const message = `${name}: ${problem}, or give the endpoints`;
      throw new InvalidError(message, 'invalid', { cause });
    }
    return false;
  }
}

/**
 * @param {string} name A file, or its directory.
 * @returns {ConfigFile | undefined} Undefined if the file configures a node.
 */
function readFile(name) {
  if (name === '/dev/null') {
    return NO_FILE; // even on Windows, and without a permission
  }
  let bytes;
  try {
    if (fs.statSync(name).isDirectory()) {
      name = path.join(name, 'client.json');
    }
    bytes = readTextSync(name);
  } catch (cause) {
    throw new InvalidError(`${name}: ${describeReadError(name, cause)}`, 'invalid', { cause });
  }
  const settings = parseConfigFile(name, bytes);
  return settings && { name, settings };
}

/**
 * @param {string} name
 * @returns {never}
 */
function rejectNodeFile(name) {
  throw new InvalidError(`${name}: this file configures a node, not a client`);
}

module.exports = { resolveConfig };
