// The auth token and the PEM files. Each dial rereads them, so they can be rotated.
'use strict';

const { readText } = require('./files.js');
const { describeReadError, isDenied, messageOf, timers, tls, warn } = require('./runtime.js');

/** @import { Config } from './config.js' */
/** @import { Result } from './protocol.js' */

/**
 * The contents of the files.
 * @typedef {object} Secrets
 * @property {string} [authToken]
 * @property {import('node:tls').SecureContext} [tls] Absent without TLS.
 * @property {boolean} [isStale] Whether a read that is still pending might find newer ones.
 */

/** How long a dial waits for a read, in milliseconds: well within the shortest deadline. */
const STALL_TIMEOUT = 100;
/** A busy event loop or thread pool delays reads too, so only a longer stall deserves a warning. */
const STALL_WARNING = 5000;

/** Reads a client's files one at a time, so a stalled disk occupies only one of libuv's threads. */
class CredentialReader {
  #config;
  /** @type {Secrets | undefined} */
  #latest;
  /**
   * The pending read. `done` resolves to its failure, and so does `bounded` unless it stalls.
   * @type {Record<'done' | 'bounded', Promise<Result | undefined>> | undefined}
   */
  #reading;
  /** What the latest TLS context was made from. Parsing a CA bundle blocks the event loop. */
  #pem = '';
  #file = '';
  #hasWarned = false;

  /** @param {Config} config */
  constructor(config) {
    this.#config = config;
  }

  /**
   * Resolves to the files' contents. If reading fails or stalls, it resolves to their last
   * contents, or to the failure if there are none.
   * @returns {Promise<Secrets | Result>}
   */
  async read() {
    const failure = await (this.#reading ??= this.#start()).bounded;
    if (!this.#latest) {
      return /** @type {Result} */ (failure);
    }
    if (failure?.status === 'invalid') {
      this.#warn(failure);
    }
    return { ...this.#latest, isStale: failure?.status === 'retry' };
  }

  /**
   * Resolves to the files' current contents, however long that takes, or to the failure.
   * @returns {Promise<Secrets | Result>}
   */
  async readCurrent() {
    const failure = await (this.#reading ??= this.#start()).done;
    return failure ?? { ...this.#latest };
  }

  #start() {
    const done = this.#readAll().finally(() => {
      this.#reading = undefined;
    });
    const stall = () => ({ status: 'retry', error: `${this.#file}: the read has stalled` });
    /** @type {Promise<Result | undefined>} */
    const bounded = new Promise(resolve => {
      const giveUp = timers.setTimeout(() => resolve(stall()), STALL_TIMEOUT).unref();
      const warning = timers.setTimeout(() => this.#warn(stall()), STALL_WARNING).unref();
      done.then(failure => {
        timers.clearTimeout(giveUp);
        timers.clearTimeout(warning);
        resolve(failure);
      });
    });
    return { done, bounded };
  }

  /** @param {Result} failure */
  #warn({ error }) {
    if (this.#latest && !this.#hasWarned) {
      this.#hasWarned = true;
      warn(`using the credentials that were read earlier: ${error}`);
    }
  }

  /** @returns {Promise<Result | undefined>} */
  async #readAll() {
    const { usesTls, authTokenFile } = this.#config;
    try {
      const authToken = (await this.#readFile('authTokenFile'))?.trim();
      if (authToken !== undefined && !/^[!-~]+$/.test(authToken)) {
        throw new Error(`${authTokenFile} must contain one auth token`);
      }
      const pem = {
        ca: await this.#readFile('ca'),
        cert: await this.#readFile('cert'),
        key: await this.#readFile('key'),
      };
      const content = JSON.stringify(pem);
      let context = this.#latest?.tls;
      if (usesTls && content !== this.#pem) {
        context = tls.createSecureContext(pem); // during a rotation, the key might not match yet
        this.#pem = content;
      }
      this.#latest = { authToken, tls: context };
      return undefined;
    } catch (cause) {
      return { status: 'invalid', error: messageOf(cause), cause };
    }
  }

  /** @param {'ca' | 'cert' | 'key' | 'authTokenFile'} option */
  async #readFile(option) {
    const file = this.#config[option];
    if (file === undefined) {
      return undefined;
    }
    this.#file = `the file in ${option}`;
    let text;
    try {
      text = await readText(file);
    } catch (cause) {
      throw option === 'ca' ? readError(file, cause) : secretReadError(option, file, cause);
    }
    if (text === '') {
      throw new Error(`${file} is empty`); // an empty `ca` would select the system's CAs
    }
    return text;
  }
}

/**
 * @param {string} file
 * @param {unknown} cause
 */
function readError(file, cause) {
  return new Error(`${file}: ${describeReadError(file, cause)}`, { cause });
}

/**
 * Omits the name of a file that cannot be opened, and the cause, which has that name too. It might
 * be the secret itself.
 * @param {string} option
 * @param {string} file
 * @param {any} cause
 */
function secretReadError(option, file, cause) {
  if (isDenied(cause)) {
    const flag = process.versions.deno ? '--allow-read' : '--allow-fs-read';
    return new Error(
      `the permission model denies reading the file in ${option}: name it in ${flag}`,
    );
  }
  if (cause.code) {
    return new Error(`cannot read the file in ${option}: ${cause.code}`);
  }
  return readError(file, cause);
}

module.exports = { CredentialReader };
