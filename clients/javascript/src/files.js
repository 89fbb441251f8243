// Reads the files that users give a client, as `lockd` does. A file can be a pipe.
'use strict';

const { fs } = require('./runtime.js');

/** In bytes, so that a wrong file cannot exhaust the memory. */
const SIZE_MAX = 8 << 20;
const CHUNK_SIZE = 16 << 10;

/** The part of a file that has been read. */
class Content {
  /** @type {Buffer[]} */
  #chunks = [];
  #size = 0;
  /** Where the next read goes. */
  buffer = Buffer.alloc(CHUNK_SIZE);

  /**
   * Keeps what a read has put in the buffer, and reports whether more might follow.
   * @param {number} count
   */
  add(count) {
    this.#chunks.push(Buffer.from(this.buffer.subarray(0, count)));
    this.#size += count;
    if (this.#size > SIZE_MAX) {
      throw new Error(`it is larger than ${SIZE_MAX >> 20} MiB: check that it is the right file`);
    }
    return count > 0;
  }

  /** Returns the UTF-8 text, without a byte order mark. */
  text() {
    const bytes = Buffer.concat(this.#chunks);
    const start = bytes.toString('hex', 0, 3);
    if (start.startsWith('fffe') || start.startsWith('feff')) {
      throw new Error('it has the byte order mark of UTF-16: save it as UTF-8');
    }
    return start === 'efbbbf' ? bytes.subarray(3) : bytes;
  }
}

/** @param {string} name */
function readTextSync(name) {
  const content = new Content();
  const descriptor = fs.openSync(name, 'r');
  try {
    while (content.add(fs.readSync(descriptor, content.buffer, 0, CHUNK_SIZE, null)));
  } finally {
    fs.closeSync(descriptor);
  }
  return content.text();
}

/** @param {string} name */
async function readText(name) {
  const content = new Content();
  const file = await fs.promises.open(name, 'r');
  try {
    while (content.add((await file.read(content.buffer, 0, CHUNK_SIZE, null)).bytesRead));
  } finally {
    await file.close();
  }
  return content.text().toString();
}

module.exports = { readText, readTextSync };
