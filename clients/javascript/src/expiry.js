// Warns before the client's certificate expires, by the rule of docs/operate/access.md.
'use strict';

const { readText } = require('./files.js');
const { crypto, fs, warn } = require('./runtime.js');

/** @import { Config } from './config.js' */

const DAY = 86_400_000;
const NOTICE_MAX = 30 * DAY;
/** The warning is repeated with this much time left. */
const STEPS = [NOTICE_MAX, 7 * DAY, DAY, 0];
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const REMEDY = "issue a new one and replace the client's files (lockd cert --help)";

/** Remembers a client's last warning, for all its connections. */
class CertificateWatch {
  #config;
  #warned = '';
  /** @type {Promise<number | undefined> | undefined} */
  #checking;
  /**
   * By file. Every dial checks, and parsing a CA bundle blocks the event loop.
   * @type {Map<string, { text: string, periods: { start: number, end: number }[] }>}
   */
  #parsed = new Map();

  /** @param {Config} config */
  constructor(config) {
    this.#config = config;
  }

  /**
   * Reads the files, and warns if there is something new to say. It never rejects. Concurrent
   * calls share one read, so a stalled disk blocks neither renewals nor the whole thread pool.
   * @returns {Promise<number | undefined>} When the client's own certificate expires.
   */
  check() {
    this.#checking ??= this.#read().finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  async #read() {
    const own = await this.#readValidity(this.#config.cert);
    // A file can contain CAs that are no longer used, so only the last to expire counts.
    const trusted = (await this.#readValidity(this.#config.ca)).sort(byEnd).slice(-1);
    const now = Date.now();
    const [first] = [...own, ...trusted]
      .filter(({ start, end }) => end - now <= Math.min(NOTICE_MAX, (end - start) / 3))
      .sort(byEnd);
    if (first) {
      this.#warn(first === own[0] ? 'certificate' : 'CA certificate', first.end, now);
    }
    return own[0]?.end;
  }

  /**
   * Ignores errors, which connecting reports, and leaves a pipe unread.
   * @param {string | undefined} file
   */
  async #readValidity(file) {
    try {
      if (file === undefined || !(await fs.promises.stat(file)).isFile()) {
        return [];
      }
      const text = await readText(file);
      const last = this.#parsed.get(file);
      const periods = last?.text === text ? last.periods : parseValidity(text);
      this.#parsed.set(file, { text, periods });
      return [...periods];
    } catch {
      return [];
    }
  }

  /**
   * @param {string} what
   * @param {number} end
   * @param {number} now
   */
  #warn(what, end, now) {
    const warning = `${end} ${STEPS.filter(left => end - now <= left).length}`;
    if (warning === this.#warned) {
      return;
    }
    this.#warned = warning;
    const stamp = `${new Date(end).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
    const when = now < end ? `expires at ${stamp}` : `has expired (at ${stamp})`;
    warn(`the ${what} of this client ${when}: ${REMEDY}`);
  }
}

/**
 * @param {{ end: number }} a
 * @param {{ end: number }} b
 */
function byEnd(a, b) {
  return a.end - b.end;
}

/** @param {string} text */
function parseValidity(text) {
  return Array.from(text.matchAll(PEM), ([pem]) => {
    const { validFrom, validTo } = new crypto.X509Certificate(pem);
    return { start: Date.parse(validFrom), end: Date.parse(validTo) };
  });
}

module.exports = { CertificateWatch };
