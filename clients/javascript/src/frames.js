// WebSocket frames, as a client needs them: see RFC 6455, section 5. The runtimes' own WebSocket
// takes no credentials, and would keep the process alive.
'use strict';

const { crypto } = require('./runtime.js');

const OPCODE = { continuation: 0, text: 1, close: 8, ping: 9, pong: 10 };

const FINAL = 0x80;
const MASKED = 0x80;
/** The longest payload whose size fits the second byte, and the limit for control frames. */
const SHORT_SIZE_MAX = 125;
/** These values of the second byte announce a size of 16 and of 64 bits. */
const SIZE_16 = 126;
const SIZE_64 = 127;
const KEY_SIZE = 4;
const MESSAGE_SIZE_MAX = 16 << 20;

/** Masking keys. One system call provides them for many frames. */
const keys = Buffer.alloc(4096);
let keysUsed = keys.length;

/**
 * A whole text message, or a control frame.
 * @typedef {{ opcode: number, payload: Buffer }} Frame
 */

/**
 * Returns a final, masked frame.
 * @param {number} opcode
 * @param {Uint8Array} payload
 */
function encodeFrame(opcode, payload) {
  const size = payload.length;
  const sizeCode = size <= SHORT_SIZE_MAX ? size : size <= 0xffff ? SIZE_16 : SIZE_64;
  const keyStart = headerSizeOf(sizeCode);
  const start = keyStart + KEY_SIZE;
  const frame = Buffer.allocUnsafe(start + size);
  frame[0] = FINAL | opcode;
  frame[1] = MASKED | sizeCode;
  if (sizeCode === SIZE_16) {
    frame.writeUInt16BE(size, 2);
  } else if (sizeCode === SIZE_64) {
    frame.writeBigUInt64BE(BigInt(size), 2);
  }
  frame.writeInt32BE(nextKey(), keyStart);
  for (let i = 0; i < size; i++) {
    frame[start + i] = payload[i] ^ frame[keyStart + (i & 3)];
  }
  return frame;
}

function nextKey() {
  if (keysUsed === keys.length) {
    crypto.randomFillSync(keys);
    keysUsed = 0;
  }
  keysUsed += KEY_SIZE;
  return keys.readInt32BE(keysUsed - KEY_SIZE);
}

/** @param {number} sizeCode */
function headerSizeOf(sizeCode) {
  return sizeCode === SIZE_64 ? 10 : sizeCode === SIZE_16 ? 4 : 2;
}

/** Turns a server's bytes into messages and control frames, however they are split. */
class FrameDecoder {
  /** Whether the server has broken the protocol. Nothing is decoded after that. */
  isBroken = false;

  /**
   * The start of the next frame. It is joined only once it has `#needed` bytes.
   * @type {Buffer[]}
   */
  #chunks = [];
  #available = 0;
  #needed = 2;
  /**
   * The fragments of an unfinished message, or undefined between messages.
   * @type {Buffer[] | undefined}
   */
  #fragments;
  #messageSize = 0;

  /**
   * Returns what the chunk completes. It never throws.
   * @param {Buffer} chunk
   */
  decode(chunk) {
    /** @type {Frame[]} */
    const frames = [];
    this.#chunks.push(chunk);
    this.#available += chunk.length;
    if (this.#available < this.#needed) {
      return frames;
    }
    const input = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    let offset = 0;
    while (!this.isBroken && offset + this.#needed <= input.length) {
      offset += this.#read(input, offset, frames);
    }
    this.#available = this.isBroken ? 0 : input.length - offset;
    this.#chunks = this.#available > 0 ? [input.subarray(offset)] : [];
    return frames;
  }

  /**
   * Reads one frame, and returns its size. If it is incomplete, it raises `#needed` and returns 0.
   * @param {Buffer} input
   * @param {number} offset
   * @param {Frame[]} frames
   */
  #read(input, offset, frames) {
    const isFinal = input[offset] >= FINAL;
    const opcode = input[offset] & ~FINAL; // no valid opcode has a reserved bit
    const sizeCode = input[offset + 1];
    const headerSize = headerSizeOf(sizeCode);
    this.#needed = headerSize;
    if (offset + headerSize > input.length) {
      return 0;
    }
    const size = payloadSizeOf(input, offset);
    this.isBroken = sizeCode >= MASKED || !this.#isValid(opcode, isFinal, size);
    this.#needed = headerSize + size;
    if (this.isBroken || offset + this.#needed > input.length) {
      return 0;
    }
    const payload = input.subarray(offset + headerSize, offset + this.#needed);
    if (isFinal && opcode !== OPCODE.continuation) {
      frames.push({ opcode, payload });
    } else {
      this.#addFragment(payload, isFinal, frames);
    }
    this.#needed = 2;
    return headerSize + size;
  }

  /**
   * @param {number} opcode
   * @param {boolean} isFinal
   * @param {number} size
   */
  #isValid(opcode, isFinal, size) {
    if (opcode >= OPCODE.close) {
      return opcode <= OPCODE.pong && isFinal && size <= SHORT_SIZE_MAX;
    }
    const expected = this.#fragments ? OPCODE.continuation : OPCODE.text;
    return opcode === expected && this.#messageSize + size <= MESSAGE_SIZE_MAX;
  }

  /**
   * @param {Buffer} payload
   * @param {boolean} isFinal
   * @param {Frame[]} frames
   */
  #addFragment(payload, isFinal, frames) {
    this.#fragments ??= [];
    if (payload.length > 0) {
      this.#fragments.push(payload); // empty ones would escape the limit
      this.#messageSize += payload.length;
    }
    if (isFinal) {
      frames.push({ opcode: OPCODE.text, payload: Buffer.concat(this.#fragments) });
      this.#fragments = undefined;
      this.#messageSize = 0;
    }
  }
}

/**
 * @param {Buffer} input
 * @param {number} offset Where a complete header starts.
 */
function payloadSizeOf(input, offset) {
  switch (input[offset + 1]) {
    case SIZE_16:
      return input.readUInt16BE(offset + 2);
    case SIZE_64:
      return Number(input.readBigUInt64BE(offset + 2));
    default:
      return input[offset + 1];
  }
}

module.exports = { FrameDecoder, OPCODE, encodeFrame };
