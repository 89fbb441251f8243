// The HTTP exchange that turns a socket into a session stream. It does not use node:http, whose
// upgrades other runtimes support only in part, and which mocking libraries intercept.
'use strict';

/** @import { Result } from './protocol.js' */

const END_OF_HEAD = '\r\n\r\n';
const RESPONSE_SIZE_MAX = 65_536;

/** @type {Result} */
const MALFORMED = { status: 'retry', error: 'malformed response' };

/**
 * @typedef {object} UpgradeResponse
 * @property {Result} [refusal] Why the node did not upgrade the connection.
 * @property {string} [cluster] The ID of the node's cluster, if it has one.
 * @property {boolean} [leads] Whether the node is the leader.
 */

/**
 * @param {string} address
 * @param {string | undefined} token
 */
function upgradeRequest(address, token) {
  const lines = [
    'GET /v1/stream HTTP/1.1',
    `Host: ${address}`,
    'Connection: Upgrade',
    'Upgrade: lockd',
  ];
  if (token !== undefined) {
    lines.push(`Authorization: Bearer ${token}`);
  }
  return lines.join('\r\n') + END_OF_HEAD;
}

/**
 * Parses what the node has sent so far. After an upgrade, it sends nothing until the client does.
 * @param {string} text
 * @returns {UpgradeResponse | undefined} Undefined if the response is incomplete.
 */
function parseUpgradeResponse(text) {
  if (text.length > RESPONSE_SIZE_MAX || !'HTTP/1.'.startsWith(text.slice(0, 7))) {
    return { refusal: MALFORMED };
  }
  const headSize = text.indexOf(END_OF_HEAD);
  if (headSize < 0) {
    return undefined;
  }
  const head = text.slice(0, headSize);
  const code = Number(/^\S+ (\d{3})\b/.exec(head)?.[1]);
  if (!code) {
    return { refusal: MALFORMED };
  }
  if (code === 101) {
    return { cluster: header(head, 'Lockd-Cluster'), leads: Boolean(header(head, 'Lockd-Leader')) };
  }
  const body = text.slice(headSize + END_OF_HEAD.length);
  if (Buffer.byteLength(body) < Number(header(head, 'Content-Length') ?? 0)) {
    return undefined;
  }
  return { refusal: refusalOf(code, parseObject(body)) };
}

/**
 * @param {string} head
 * @param {string} name
 */
function header(head, name) {
  return new RegExp(`^${name}:[ \\t]*(\\S+)`, 'im').exec(head)?.[1];
}

/**
 * @param {number} code The HTTP status.
 * @param {{ code?: string, error?: string } | undefined} body A proxy's is not JSON.
 * @returns {Result}
 */
function refusalOf(code, body) {
  if (code === 404) {
    return {
      status: 'unsupported',
      error: 'not a lockd node, or a proxy that does not pass /v1/stream: check the endpoint',
    };
  }
  // A proxy or another program can respond with anything while a node restarts.
  const isTemporary = code !== 401 && code !== 403;
  return {
    status: isTemporary ? 'retry' : (body?.code ?? 'forbidden'),
    error: String(body?.error ?? `HTTP status ${code}`),
  };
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

module.exports = { MALFORMED, parseObject, parseUpgradeResponse, upgradeRequest };
