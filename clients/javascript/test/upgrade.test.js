import assert from 'node:assert/strict';
import { parseUpgradeResponse } from '../src/upgrade.js';
import test from './timed.js';

// The example of RFC 6455, section 1.3.
const KEY = 'dGhlIHNhbXBsZSBub25jZQ==';
const UPGRADED = 'HTTP/1.1 101 OK\r\nsec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n';

const parse = text => parseUpgradeResponse(Buffer.from(text), KEY);

test('a response is complete only with its last byte', () => {
  const body = '{"code":"unauthenticated","error":"ü"}';
  const head = `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`;
  const responses = new Map([
    [
      `${UPGRADED}lockd-cluster: c1\r\nLockd-Role: draining\r\nLockd-Members: a:1,b:2\r\n\r\n`,
      {
        greeting: {
          bridge: undefined,
          cluster: 'c1',
          fleet: undefined,
          obstacle: undefined,
          role: 'draining',
          members: ['a:1', 'b:2'],
        },
        rest: Buffer.alloc(0),
      },
    ],
    [
      `HTTP/1.1 401 Unauthorized\r\n${head}\r\n\r\n${body}`,
      { refusal: { status: 'unauthenticated', error: 'ü' } },
    ],
  ]);
  for (const [text, expected] of responses) {
    for (let size = 0; size < Buffer.byteLength(text); size++) {
      assert.equal(parse(Buffer.from(text).subarray(0, size)), undefined);
    }
    assert.deepEqual(parse(text), expected);
  }
});

test('the bytes after an upgrade are kept', () => {
  assert.equal(String(parse(`${UPGRADED}\r\nframe`).rest), 'frame');
});

test('an overloaded proxy or another kind of server is a temporary failure', () => {
  for (const text of [
    'HTTP/1.1 502 Bad Gateway\r\nTransfer-Encoding: chunked\r\n\r\n6\r\n<html>',
    'HTTP/1.1 503 Unavailable\r\nContent-Type: text/html\r\nContent-Length: 500\r\n\r\n',
    'HTTP/1.1 429 Too Many Requests\r\n\r\n',
    'HTTP/1.1 101 OK\r\nSec-WebSocket-Accept: another\r\n\r\n',
    'SSH-2.0-OpenSSH\r\n',
    `HTTP/1.1 200 ${'x'.repeat(100_000)}`,
  ]) {
    assert.equal(parse(text).refusal.status, 'retry');
  }
});

test('a proxy that refuses the upgrade is named in the error', () => {
  for (const code of [400, 403, 426]) {
    assert.match(parse(`HTTP/1.1 ${code} No\r\n\r\n`).refusal.error, /must pass WebSockets/);
  }
  assert.match(parse('HTTP/1.1 400 No\r\n\r\n').refusal.error, /TLS.*LOCKD_CA/);
});

test("only some statuses end a new client's attempts, even with a node's JSON", () => {
  const verdict = (code, body = '') => {
    const { status, isFromProxy } = parse(`HTTP/1.1 ${code} No\r\n\r\n${body}`).refusal;
    return isFromProxy ? status : `always ${status}`;
  };
  for (const code of [400, 401, 403, 404, 426]) {
    assert.equal(verdict(code), 'unsupported', `status ${code}`);
  }
  for (const code of [400, 404, 426]) {
    assert.equal(verdict(code, '{"code":"invalid","error":"no"}'), 'unsupported');
  }
  assert.equal(verdict(502), 'always retry');
});
