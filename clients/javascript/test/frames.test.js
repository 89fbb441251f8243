import assert from 'node:assert/strict';
import { FrameDecoder, OPCODE, encodeFrame } from '../src/frames.js';
import { scripted } from './script.js';
import test from './timed.js';
import { clientFrame, serverFrame } from './websocket.js';
import { short, sized } from './world.js';

const SIZES = [0, 1, 125, 126, 127, 65_535, 65_536];

/** Returns a function that yields the same integers below its argument in every run. */
function seeded(state) {
  return limit => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state % limit;
  };
}

function bytesOf(random, size) {
  return Buffer.alloc(size).map(() => random(256));
}

function split(random, bytes) {
  const pieces = [];
  for (let start = 0; start < bytes.length; start += pieces.at(-1).length) {
    pieces.push(bytes.subarray(start, start + random([3, 20, 100_000][random(3)])));
  }
  return pieces.length > 0 ? pieces : [bytes];
}

function decode(chunks) {
  const decoder = new FrameDecoder();
  return { frames: chunks.flatMap(chunk => decoder.decode(chunk)), isBroken: decoder.isBroken };
}

/** Returns the bytes of fragmented messages with pings between the fragments, and their frames. */
function conversation(random, sizes) {
  const [wire, frames] = [[], []];
  for (let count = 1 + random(5); count > 0; count--) {
    const payload = bytesOf(random, sizes[random(sizes.length)]);
    const fragments = random(2) ? split(random, payload) : [payload];
    fragments.forEach((fragment, i) => {
      if (random(4) === 0) {
        frames.push({ opcode: OPCODE.ping, payload: bytesOf(random, random(126)) });
        wire.push(serverFrame(OPCODE.ping, frames.at(-1).payload));
      }
      wire.push(serverFrame(i === 0 ? OPCODE.text : 0, fragment, i === fragments.length - 1));
    });
    frames.push({ opcode: OPCODE.text, payload });
  }
  return { bytes: Buffer.concat(wire), frames };
}

test('a frame has the shortest form of its size, and a new key', () => {
  const random = seeded(1);
  for (const size of SIZES) {
    const payload = bytesOf(random, size);
    assert.deepEqual(clientFrame(encodeFrame(OPCODE.text, payload)).payload, payload);
  }
  const keyOf = () => clientFrame(encodeFrame(OPCODE.text, Buffer.alloc(0))).key;
  assert.ok(new Set(Array.from({ length: 3000 }, keyOf)).size > 2990, 'want different keys');
});

test('messages survive any fragments and any splits', sized, () => {
  const random = seeded(2);
  for (let round = 0; round < (short ? 20 : 200); round++) {
    const { bytes, frames } = conversation(random, SIZES);
    assert.deepEqual(decode(split(random, bytes)), { frames, isBroken: false });
  }
});

test('damaged and random bytes decode alike however they are split', sized, () => {
  const random = seeded(3);
  for (let round = 0; round < (short ? 300 : 3000); round++) {
    const bytes = round % 2 ? bytesOf(random, 40) : conversation(random, [0, 3, 130]).bytes;
    bytes[random(bytes.length)] = random(256);
    assert.deepEqual(decode(split(random, bytes)), decode([bytes]));
  }
});

test('a violation is detected from the header, and ends the decoding', () => {
  const half = serverFrame(OPCODE.text, Buffer.alloc(8 << 20), false).toString('hex');
  for (const [what, hex] of Object.entries({
    'a mask': '8180',
    'a reserved bit': 'c100',
    'a binary message': '8200',
    'an unknown control frame': '8b00',
    'a fragmented ping': '0900',
    'a long ping': '897e007e',
    'a continuation of nothing': '8000',
    'a message within a message': '01008100',
    'a long message': '817f0000000001000001',
    'a size beyond 53 bits': '817fffffffffffffffff',
    'long fragments': `${half}807f0000000000800001`,
  })) {
    const header = Buffer.from(hex, 'hex');
    for (const chunks of [[header], [header, serverFrame(OPCODE.ping, '')]]) {
      assert.deepEqual(decode(chunks), { frames: [], isBroken: true }, what);
    }
  }
});

scripted('a ping gets a pong, and a close frame breaks the connection', async node => {
  const { socket } = node;
  socket.frames = [];
  socket.emit('data', serverFrame(OPCODE.pong, 'ignored'));
  socket.emit('data', serverFrame(OPCODE.ping, 'hello'));
  socket.emit('data', serverFrame(OPCODE.close, ''));
  assert.equal((await node.accept()).session, '7');
  assert.deepEqual(socket.frames, [
    { opcode: OPCODE.pong, payload: Buffer.from('hello') },
    { opcode: OPCODE.close, payload: Buffer.of(3, 232) },
  ]);
});

scripted('a message can have several lines, and its last newline is optional', async node => {
  const [[first, a], [second, b]] = [await node.acquire(), await node.acquire()];
  const lines = [first, second].map(({ id }) => JSON.stringify({ id, status: 'busy' }));
  node.socket.emit('data', serverFrame(OPCODE.text, lines.join('\n')));
  await node.sent();
  assert.deepEqual([a.error.code, b.error.code], ['busy', 'busy']);
});
