// The parser for client.yaml: the flat subset of YAML in docs/reference/client-configuration.md.
// Its errors never quote the file, which might hold a secret.
'use strict';

const { InvalidError } = require('./errors.js');

/** @import { Endpoint } from './cluster.js' */

/**
 * A file's settings, as they are written.
 * @typedef {{ endpoints?: string[] } & Partial<Record<ScalarKey, string>>} FileSettings
 */

/** @typedef {'backend' | 'ca' | 'cert' | 'key' | 'token-file'} ScalarKey */

const KEYS = ['endpoints', 'backend', 'ca', 'cert', 'key', 'token-file'];

const NODE_KEY = /^([^#]*[{,])? *["']?(node-id|data-dir|listen)["']? *:/;
const CLIENT_KEY = /^([^#]*[{,])? *["']?(endpoints|backend)["']? *:/;
const CONTROL_CHARACTER = /[\u0000-\u001f\u007f-\u009f\u2028\u2029\ufeff]/;

const BLANK_LINE = /^ *(#.*)?$/;
const START_LINE = /^---( +#.*)? *$/;
const PAIR_LINE = /^([a-z-]+):( .*)?$/;
const ITEM_LINE = /^( *)-( .*)?$/;

const QUOTED_VALUE = /^ *('[^']*'|"[^"\\]*")( *| +#.*)$/;
const QUOTED_SCALAR = /^('[^']+'|"[^"\\]+")$/;
const NOT_PLAIN = /^[-?:,[\]{}#&*!|>'"%@`]|:( |$)|^(~|null|Null|NULL|)$/;

const ENDPOINT = /^(?:([\w.-]+)|\[([\w.:%-]+)\]):(\d{1,5})$/;
const SECRET = /-----BEGIN|^lockd_[A-Z2-7]{26,}$/;

/**
 * @param {string} file The name for errors.
 * @param {Uint8Array} bytes
 * @returns {FileSettings | undefined} Undefined if the file configures a node.
 */
function parseConfigFile(file, bytes) {
  let text;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(bytes); // drops a byte order mark
  } catch {
    throw new InvalidError(`${file}: the file must be in UTF-8`);
  }
  const lines = text.split(/\r?\n/);
  if (lines.some(line => NODE_KEY.test(line)) && !lines.some(line => CLIENT_KEY.test(line))) {
    return undefined;
  }
  return new Parser(file).parse(lines);
}

/**
 * @param {string} address
 * @returns {Endpoint | undefined} Undefined unless the address is HOST:PORT.
 */
function parseEndpoint(address) {
  const [, name, ipv6, digits] = ENDPOINT.exec(address) ?? [];
  const port = Number(digits);
  return port >= 1 && port <= 65_535 ? { address, host: name ?? ipv6, port } : undefined;
}

/**
 * Reports whether a secret was pasted instead of a file's name, which errors would then show.
 * @param {string} value
 */
function isSecret(value) {
  return SECRET.test(value);
}

class Parser {
  #file;
  #lineNumber = 0;
  #hasStarted = false;
  /** @type {FileSettings} */
  #settings = {};
  /**
   * The block list that items continue.
   * @type {{ lineNumber: number, items: string[], indent?: string } | undefined}
   */
  #block;

  /** @param {string} file */
  constructor(file) {
    this.#file = file;
  }

  /** @param {string[]} lines */
  parse(lines) {
    const unprintable = lines.findIndex(line => CONTROL_CHARACTER.test(line));
    if (unprintable >= 0) {
      throw this.#error('tabs and control characters are not allowed', unprintable + 1);
    }
    for (const line of lines) {
      this.#lineNumber++;
      if (!BLANK_LINE.test(line)) {
        this.#parseLine(line);
        this.#hasStarted = true;
      }
    }
    this.#endBlock();

    const { backend, endpoints, ca, cert, key } = this.#settings;
    if (backend && (endpoints || ca || cert || key)) {
      throw new InvalidError(`${this.#file}: backend excludes endpoints, ca, cert and key`);
    }
    return this.#settings;
  }

  /** @param {string} line */
  #parseLine(line) {
    const item = ITEM_LINE.exec(line);
    const pair = PAIR_LINE.exec(line);
    if (item) {
      this.#parseItem(item[1], valueOf(item[2]));
    } else if (pair) {
      this.#endBlock();
      this.#parsePair(pair[1], valueOf(pair[2]));
    } else if (this.#hasStarted || !START_LINE.test(line)) {
      throw this.#error('expected "key: value" or "- item", in flat YAML');
    }
  }

  /**
   * @param {string} key
   * @param {string} value
   */
  #parsePair(key, value) {
    if (!KEYS.includes(key)) {
      throw this.#error(`unknown key: the keys are ${KEYS.join(', ')}`);
    }
    if (key in this.#settings) {
      throw this.#error(`${key} appears twice`);
    }
    if (key === 'endpoints') {
      this.#settings.endpoints = this.#parseEndpoints(value);
      return;
    }
    const scalar = this.#parseScalar(value);
    if (key === 'backend' && !scalar.includes('://')) {
      throw this.#error('backend must be a URL');
    }
    if (key !== 'backend' && isSecret(scalar)) {
      throw this.#error(`${key} must be the name of a file, not its content`);
    }
    this.#settings[/** @type {ScalarKey} */ (key)] = scalar;
  }

  /** @param {string} value */
  #parseEndpoints(value) {
    if (value === '') {
      this.#block = { lineNumber: this.#lineNumber, items: [] };
      return this.#block.items;
    }
    const isFlowList = value.startsWith('[') && value.endsWith(']');
    const items = isFlowList
      ? splitAtCommas(value.slice(1, -1)).map(item => this.#parseScalar(item))
      : splitAtCommas(this.#parseScalar(value));
    return items.map(item => this.#checkEndpoint(item));
  }

  /**
   * @param {string} indent
   * @param {string} value
   */
  #parseItem(indent, value) {
    const block = this.#block;
    if (!block || indent !== (block.indent ?? indent)) {
      throw this.#error('items must follow "endpoints:", all with the same indentation');
    }
    block.indent = indent;
    block.items.push(this.#checkEndpoint(this.#parseScalar(value)));
  }

  #endBlock() {
    if (this.#block?.items.length === 0) {
      throw this.#error('endpoints needs at least one HOST:PORT', this.#block.lineNumber);
    }
    this.#block = undefined;
  }

  /** @param {string} value */
  #parseScalar(value) {
    if (QUOTED_SCALAR.test(value)) {
      return value.slice(1, -1);
    }
    if (NOT_PLAIN.test(value)) {
      throw this.#error('expected a plain or quoted string on one line, without escapes');
    }
    return value;
  }

  /** @param {string} address */
  #checkEndpoint(address) {
    if (!parseEndpoint(address)) {
      throw this.#error('an endpoint must be HOST:PORT');
    }
    return address;
  }

  /** @param {string} message */
  #error(message, lineNumber = this.#lineNumber) {
    return new InvalidError(`${this.#file}:${lineNumber}: ${message}`);
  }
}

/**
 * Returns the rest of a pair or an item without its comment.
 * @param {string} [rest]
 */
function valueOf(rest = '') {
  return QUOTED_VALUE.exec(rest)?.[1] ?? trimSpaces(rest.split(' #')[0]);
}

/** @param {string} text */
function splitAtCommas(text) {
  return text.split(',').map(trimSpaces);
}

/**
 * Unlike `trim`, it keeps other white space, as YAML does.
 * @param {string} text
 */
function trimSpaces(text) {
  return text.replace(/^ +| +$/g, '');
}

module.exports = { isSecret, parseConfigFile, parseEndpoint };
