// The HTTP exchange that turns a socket into a WebSocket. It does not use node:http, whose
// upgrades other runtimes support only in part, and which mocking libraries intercept.
'use strict';

const { crypto } = require('./runtime.js');

/** @import { Greeting } from './cluster.js' */
/** @import { Result } from './protocol.js' */

const END_OF_HEAD = '\r\n\r\n';
const RESPONSE_SIZE_MAX = 65_536;
/** RFC 6455, section 1.3. */
const ACCEPT_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
/** The HTTP statuses that suggest a wrong endpoint, or a proxy that is not set up for lockd. */
const MISCONFIGURED = [400, 401, 403, 404, 426];
const PROXY_ADVICE = 'a proxy in front of the node must pass WebSockets';
const TLS_ADVICE = 'if the endpoint expects TLS, set LOCKD_CA (see lockd cert client --help)';
const NOT_A_NODE = 'not a lockd node, or a proxy that does not pass /v1/stream: check the endpoint';

/** @type {Result} */
const MALFORMED = { status: 'retry', error: 'malformed response' };

/**
 * Either why the node did not upgrade the connection, or its greeting and the bytes after that.
 * @typedef {{ refusal: Result } | { greeting: Greeting, rest: Buffer }} UpgradeResponse
 */

function newKey() {
  return crypto.randomBytes(16).toString('base64');
}

/**
 * @param {string} host The endpoint as it was configured.
 * @param {string} key
 * @param {string | undefined} authToken
 */
function upgradeRequest(host, key, authToken) {
  const lines = [
    'GET /v1/stream HTTP/1.1',
    `Host: ${host}`,
    'Connection: Upgrade',
    'Upgrade: websocket',
    'Sec-WebSocket-Version: 13',
    `Sec-WebSocket-Key: ${key}`,
  ];
  if (authToken !== undefined) {
    lines.push(`Authorization: Bearer ${authToken}`);
  }
  return lines.join('\r\n') + END_OF_HEAD;
}

/**
 * Parses what the node has sent so far.
 * @param {Buffer} input
 * @param {string} key The request's.
 * @returns {UpgradeResponse | undefined} Undefined if the response is incomplete.
 */
function parseUpgradeResponse(input, key) {
  if (input.length > RESPONSE_SIZE_MAX || !'HTTP/1.'.startsWith(input.toString('latin1', 0, 7))) {
    return { refusal: MALFORMED };
  }
  const headSize = input.indexOf(END_OF_HEAD);
  if (headSize < 0) {
    return undefined;
  }
  const head = input.toString('latin1', 0, headSize);
  const rest = input.subarray(headSize + END_OF_HEAD.length);
  const code = Number(/^\S+ (\d{3})\b/.exec(head)?.[1]);
  if (code === 101 && header(head, 'Sec-WebSocket-Accept') === acceptOf(key)) {
    const greeting = {
      cluster: header(head, 'Lockd-Cluster'),
      fleet: header(head, 'Lockd-Fleet'),
      bridge: header(head, 'Lockd-Bridge'),
      role: header(head, 'Lockd-Role'),
      members: header(head, 'Lockd-Members')?.split(','),
      obstacle: header(head, 'Lockd-Obstacle'),
    };
    return { greeting, rest };
  }
  if (!code || code === 101) {
    return { refusal: MALFORMED };
  }
  // Only a node's body is worth waiting for.
  const isJson = header(head, 'Content-Type')?.toLowerCase().startsWith('application/json');
  if (isJson && rest.length < Number(header(head, 'Content-Length') ?? 0)) {
    return undefined;
  }
  return { refusal: refusalOf(code, parseObject(rest.toString())) };
}

/** @param {string} key */
function acceptOf(key) {
  return crypto.createHash('sha1').update(`${key}${ACCEPT_SUFFIX}`).digest('base64');
}

/**
 * @param {string} head
 * @param {string} name
 */
function header(head, name) {
  return new RegExp(`^${name}:[ \\t]*(\\S.*)`, 'im').exec(head)?.[1].trimEnd();
}

/**
 * @param {number} code The HTTP status.
 * @param {{ code?: string, error?: string } | undefined} body A proxy's is not JSON.
 * @returns {Result}
 */
function refusalOf(code, body) {
  const isFromNode = typeof body?.code === 'string' && typeof body.error === 'string';
  if (isFromNode && (code === 401 || code === 403)) {
    return { status: String(body.code), error: body.error };
  }
  const error = isFromNode ? `HTTP status ${code}: ${body.error}` : `HTTP status ${code}`;
  if (!MISCONFIGURED.includes(code)) {
    return { status: 'retry', error };
  }
  const advice = { 400: `${TLS_ADVICE}; ${PROXY_ADVICE}`, 404: NOT_A_NODE }[code] ?? PROXY_ADVICE;
  return { status: 'unsupported', error: `${error} (${advice})`, isFromProxy: true };
}

/**
 * @param {string} text
 * @returns {any} Undefined unless the text is a JSON object.
 */
function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

module.exports = { MALFORMED, newKey, parseObject, parseUpgradeResponse, upgradeRequest };
