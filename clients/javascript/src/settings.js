// A client's options, apart from where it connects: see config.js for that.
'use strict';

const { InvalidError } = require('./errors.js');
const { LIMITS } = require('./protocol.js');
const { os, path } = require('./runtime.js');
const { validateDuration, validateOptions, validateText } = require('./validate.js');

/**
 * @typedef {object} ClientOptions
 * @property {number} [ttl] How long locks outlive a crashed process, in milliseconds: from 500 to a
 *   day. The default is 10,000.
 * @property {number} [timeout] How long to wait for the response to any call but a waiting
 *   acquire, in milliseconds. The default is 10,000.
 * @property {string} [label] The client's name in listings. The default is host/pid/program.
 * @property {string} [cluster] The ID of the only cluster that may serve this client.
 * @property {boolean} [endpointsOnly] Whether to dial only the endpoints, as behind a proxy or a
 *   tunnel. Otherwise the client dials the cluster's other members when no endpoint serves.
 * @property {string} [ca] A PEM file with the cluster's CA certificate. It enables TLS.
 * @property {string} [cert] A PEM file with the client's certificate. It enables TLS.
 * @property {string} [key] A PEM file with the key for `cert`.
 * @property {string} [authTokenFile] A file with an auth token. It needs TLS, except on loopback.
 * @property {string} [config] The client configuration file, or its directory.
 * @property {(report: Report) => unknown} [onReport] Called after each acquire has settled,
 *   in a later turn of the event loop. Nothing waits for a promise that it returns, and its
 *   exceptions become process warnings.
 * @property {boolean} [backgroundRelease] Whether releasing a valid grant resolves without waiting
 *   for the cluster. A forced release that the client has not yet learned of is then a process
 *   warning instead of an error, and another client's try can fail just after the release. This
 *   client's own tries and reads wait for it. Jobs and elections are unaffected.
 */

/**
 * What `onReport` learns about one acquire.
 * @typedef {object} Report
 * @property {string[]} names The locks that were requested.
 * @property {number} wait How long the call took, in milliseconds.
 * @property {'acquired' | 'not_acquired' | 'failed'} outcome `not_acquired` means that another
 *   holder had the lock, or that a job's slot got no grant. An aborted acquire has `failed`.
 *   Later versions can add outcomes: ignore those you do not know.
 * @property {boolean} queued Whether the acquire had to wait in the lock's queue.
 */

/**
 * Validated options, with their defaults.
 * @typedef {object} Settings
 * @property {number} ttl
 * @property {number} timeout
 * @property {string} label
 * @property {string | undefined} cluster
 * @property {ClientOptions['onReport']} onReport
 * @property {boolean} backgroundRelease
 */

const OPTIONS = [
  'ttl',
  'timeout',
  'label',
  'cluster',
  'endpointsOnly',
  'ca',
  'cert',
  'key',
  'authTokenFile',
  'config',
  'onReport',
  'backgroundRelease',
];

/**
 * @param {ClientOptions} options
 * @returns {Settings}
 */
function settingsOf(options) {
  validateOptions(options, OPTIONS);
  const { ttl = 10_000, timeout = 10_000, label, cluster, onReport } = options;
  if (onReport !== undefined && typeof onReport !== 'function') {
    throw new InvalidError('onReport must be a function');
  }
  const { backgroundRelease = false } = options;
  if (typeof backgroundRelease !== 'boolean') {
    throw new InvalidError('backgroundRelease must be true or false');
  }
  if (cluster !== undefined) {
    validateText('cluster', cluster, LIMITS.clusterSize);
  }
  return {
    ttl: validateDuration('ttl', ttl, LIMITS.ttlMin, LIMITS.ttlMax),
    timeout: validateDuration('timeout', timeout, 1),
    label: validateText('label', label ?? defaultLabel(), LIMITS.labelSize),
    cluster,
    onReport,
    backgroundRelease,
  };
}

function defaultLabel() {
  const program = path.basename(process.argv[1] ?? 'node');
  const label = `${os.hostname()}/${process.pid}/${program}`;
  return label.replace(/[^ -~]/g, '?').slice(0, LIMITS.labelSize);
}

module.exports = { settingsOf };
