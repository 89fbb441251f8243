// A slot succeeds once, so a call with other arguments would never run. The cluster detects that by
// comparing the work of ticks that have the same caller.
'use strict';

const { crypto } = require('./runtime.js');
const { newSecret } = require('./unique.js');

/** Deeper objects are compared by identity, which bounds the recursion. */
const DEPTH_MAX = 32;
/** The caller of ticks with plain data. Each language hashes its arguments differently. */
const ANY_PROCESS = 'javascript';
const THIS_PROCESS = newSecret();

/** @type {WeakMap<object, number>} */
const identities = new WeakMap();
let lastIdentity = 0;

/** A hash of values: of plain data by its content, and of any other object by its identity. */
class Fingerprint {
  /** Whether another process would compute the same hash for the same values. */
  isPlain = true;
  hash = crypto.createHash('sha256');

  /** @type {Map<object, number>} */
  #visited = new Map();
  #ignoresIdentity;

  /** @param {boolean} ignoresIdentity Whether all objects other than plain data are equal. */
  constructor(ignoresIdentity) {
    this.#ignoresIdentity = ignoresIdentity;
  }

  /**
   * @param {any} value
   * @param {number} depth
   */
  add(value, depth) {
    if (Object(value) !== value) {
      this.#write(typeof value, String(value));
      return;
    }
    if (this.#visited.has(value)) {
      this.#write('again', this.#visited.get(value));
      return;
    }
    const entries = depth < DEPTH_MAX ? entriesOf(value) : undefined;
    if (!entries) {
      this.isPlain &&= this.#ignoresIdentity;
      this.#write('object', this.#ignoresIdentity ? 0 : identityOf(value));
      return;
    }
    this.#visited.set(value, this.#visited.size);
    this.#write('entries', entries.length);
    for (const [key, member] of entries) {
      this.#write('key', key);
      this.add(member, depth + 1);
    }
  }

  /** @param {unknown[]} parts */
  #write(...parts) {
    this.hash.update(JSON.stringify(parts));
  }
}

/**
 * Returns the content of an array, an object literal or a date, even from Jest's sandbox.
 * @param {any} value
 * @returns {[string, unknown][] | undefined}
 */
function entriesOf(value) {
  if (Object.prototype.toString.call(value) === '[object Date]') {
    return [['time', value.getTime()]];
  }
  const prototype = Object.getPrototypeOf(value);
  const isPlain = Array.isArray(value) || !prototype || !Object.getPrototypeOf(prototype);
  return isPlain ? Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)) : undefined;
}

/** @param {object} value */
function identityOf(value) {
  if (!identities.has(value)) {
    identities.set(value, ++lastIdentity);
  }
  return identities.get(value);
}

/**
 * Returns a tick's `caller` and `work`.
 * @param {unknown[]} args
 * @param {boolean} [isNameBuilt] Such a name stands for the objects, which can be new each time.
 * @param {Function} [rival] The tick's function, if another one has ticked its slot in this client.
 */
function workOf(args, isNameBuilt = false, rival) {
  const fingerprint = new Fingerprint(isNameBuilt);
  fingerprint.add(args, 0);
  return {
    caller: fingerprint.isPlain ? ANY_PROCESS : THIS_PROCESS,
    work: fingerprint.hash.digest('hex') + (rival ? `/${identityOf(rival)}` : ''),
  };
}

module.exports = { ANY_PROCESS, workOf };
