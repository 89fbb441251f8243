// A server's side of RFC 6455, which shares no code with the client's.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

/** Returns the 101 response to an upgrade request. */
export function accept(request, ...headers) {
  const [, key] = /^Sec-WebSocket-Key: (\S+)/m.exec(request);
  const hash = createHash('sha1').update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`);
  const lines = [
    'HTTP/1.1 101 Switching Protocols',
    `Sec-WebSocket-Accept: ${hash.digest('base64')}`,
    ...headers,
  ];
  return Buffer.from(`${lines.join('\r\n')}\r\n\r\n`);
}

export function serverFrame(opcode, data, isFinal = true) {
  const payload = Buffer.from(data);
  const hex = digits => payload.length.toString(16).padStart(digits, '0');
  const long = payload.length < 65_536 ? `7e${hex(4)}` : `7f${hex(16)}`;
  const size = Buffer.from(payload.length < 126 ? hex(2) : long, 'hex');
  return Buffer.concat([Buffer.of((isFinal ? 0x80 : 0) | opcode), size, payload]);
}

/** Parses exactly one frame. */
export function clientFrame(frame) {
  assert.ok(frame[0] >> 4 === 8 && frame[1] >= 0x80, 'want a final, masked frame');
  const code = frame[1] - 0x80;
  const start = { 126: 4, 127: 10 }[code] ?? 2;
  const size = start === 2 ? code : parseInt(frame.toString('hex', 2, start), 16);
  const key = frame.subarray(start, start + 4);
  const payload = Buffer.from(frame.subarray(start + 4).map((byte, i) => byte ^ key[i % 4]));
  assert.equal(payload.length, size);
  assert.equal(
    start,
    size < 126 ? 2 : size < 65_536 ? 4 : 10,
    'want the shortest form of the size',
  );
  return { opcode: frame[0] & 15, payload, key: key.toString('hex') };
}
