// The reader of client.json: see docs/reference/client-configuration.md. Its errors never quote a
// value, which might be a secret.
'use strict';

const { InvalidError } = require('./errors.js');

/** @import { Endpoint } from './cluster.js' */

/**
 * A file's settings, as they are written.
 * @typedef {{ endpoints?: string[], 'endpoints-only'?: boolean } &
 *   Partial<Record<ScalarKey, string>>} FileSettings
 */

/** @typedef {'backend' | 'ca' | 'cert' | 'key' | 'auth-token-file'} ScalarKey */

const FILE_KEYS = ['ca', 'cert', 'key', 'auth-token-file'];
const KEYS = ['endpoints', 'endpoints-only', ...FILE_KEYS, 'backend'];

const NODE_KEY = /^([^#\n]*[{,])? *["']?(node-id|data-dir|listen)["']? *:/m;
const CLIENT_KEY = /^([^#\n]*[{,])? *["']?(endpoints|backend)["']? *:/m;
const ENDPOINT = /^(?:([\w.-]+)|\[([\w.:%-]+)\]):(\d{1,5})$/;
const SECRET = /^lockd_[A-Z2-7]{26,}$|-----BEGIN|\n/;
const QUOTABLE_KEY = /^[\w-]{1,20}$/; // too short to be a pasted secret

const NEEDS_FILES =
  'this client needs certificate files: issue them with "lockd cert client --fleet-key-file FILE ' +
  '--name NAME --out DIR", and set LOCKD_CA, LOCKD_CERT and LOCKD_KEY';
const BAD_SYNTAX =
  'the file must be one JSON object in UTF-8, such as {"endpoints": ["10.0.0.1:7600"]}';
const BAD_ENDPOINTS =
  'endpoints must be a list of HOST:PORT, such as ["10.0.0.1:7600", "[::1]:7600"]';

/**
 * @param {string} file The name for errors.
 * @param {Uint8Array} bytes
 * @returns {FileSettings | undefined} Undefined if the file configures a node.
 */
function parseConfigFile(file, bytes) {
  const text = new TextDecoder().decode(bytes); // drops a byte order mark
  if (NODE_KEY.test(text) && !CLIENT_KEY.test(text)) {
    return undefined;
  }
  const settings = /^[ \t\r\n]*$/.test(text) ? {} : decodeObject(bytes);
  if (!settings) {
    throw new InvalidError(`${file}: ${BAD_SYNTAX}`);
  }
  for (const key of Object.keys(settings).sort()) {
    const problem = checkSetting(key, settings[key]);
    if (problem) {
      throw new InvalidError(`${file}: ${problem}`);
    }
  }
  const { backend, endpoints, ca, cert, key } = settings;
  if (backend && (endpoints || ca || cert || key)) {
    throw new InvalidError(`${file}: backend cannot be used with endpoints, ca, cert or key`);
  }
  if ('endpoints-only' in settings && !endpoints) {
    throw new InvalidError(`${file}: endpoints-only needs endpoints in the same file`);
  }
  return settings;
}

/**
 * @param {Uint8Array} bytes
 * @returns {Record<string, unknown> | undefined} Undefined unless they are one JSON object.
 */
function decodeObject(bytes) {
  try {
    const value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
    return value && typeof value === 'object' && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined; // the error quotes the text
  }
}

/**
 * Returns what is wrong with a setting, if anything.
 * @param {string} key
 * @param {unknown} value
 */
function checkSetting(key, value) {
  const text = typeof value === 'string' ? value : '';
  if (key === 'endpoints') {
    const items = Array.isArray(value) ? value : [];
    const areValid = items.every(item => typeof item === 'string' && parseEndpoint(item));
    return items.length > 0 && areValid ? undefined : BAD_ENDPOINTS;
  }
  if (key === 'endpoints-only') {
    return typeof value === 'boolean' ? undefined : 'endpoints-only must be true or false';
  }
  if (key === 'backend') {
    return text.includes('://') ? undefined : 'backend must be a URL, such as local:///run/locks';
  }
  if (FILE_KEYS.includes(key)) {
    return text && !isSecret(text) ? undefined : `${key} must be the name of a file`;
  }
  const quoted = QUOTABLE_KEY.test(key) ? ` "${key}"` : '';
  if (key.startsWith('fleet-key')) {
    return `unknown key${quoted}: instead of a fleet key, ${NEEDS_FILES}`;
  }
  return `unknown key${quoted}: the keys are ${KEYS.join(', ')}`;
}

/**
 * @param {string} address
 * @returns {Endpoint | undefined} Undefined unless the address is HOST:PORT.
 */
function parseEndpoint(address) {
  const [, name, ipv6, digits] = ENDPOINT.exec(address) ?? [];
  const port = Number(digits);
  return port >= 1 && port <= 65_535 ? { address, host: name ?? ipv6, port } : undefined;
}

/**
 * Reports whether a secret was pasted instead of a file's name, which errors would then show.
 * @param {string} value
 */
function isSecret(value) {
  return SECRET.test(value);
}

module.exports = { NEEDS_FILES, isSecret, parseConfigFile, parseEndpoint };
