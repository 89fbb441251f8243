import assert from 'node:assert/strict';
import { parseUpgradeResponse } from '../src/upgrade.js';
import test from './timed.js';

test('a response is complete only with its last character', () => {
  const body = '{"code":"unauthenticated","error":"ü"}';
  const length = Buffer.byteLength(body);
  const responses = new Map([
    [
      'HTTP/1.1 101 Switching Protocols\r\nlockd-cluster: c1\r\n\r\n',
      { cluster: 'c1', leads: false },
    ],
    [
      `HTTP/1.1 401 Unauthorized\r\nContent-Length: ${length}\r\n\r\n${body}`,
      { refusal: { status: 'unauthenticated', error: 'ü' } },
    ],
  ]);
  for (const [text, expected] of responses) {
    for (let size = 0; size < text.length; size++) {
      assert.equal(parseUpgradeResponse(text.slice(0, size)), undefined);
    }
    assert.deepEqual(parseUpgradeResponse(text), expected);
  }
});

test('an overloaded proxy or another kind of server means that the next node is tried', () => {
  for (const text of [
    'HTTP/1.1 502 Bad Gateway\r\nTransfer-Encoding: chunked\r\n\r\n6\r\n<html>',
    'HTTP/1.1 429 Too Many Requests\r\n\r\n',
    'SSH-2.0-OpenSSH\r\n',
    `HTTP/1.1 200 ${'x'.repeat(100_000)}`,
  ]) {
    assert.equal(parseUpgradeResponse(text).refusal.status, 'retry');
  }
});
