// A ticket is `lockd1.NAME.KEY` for one exclusive lock at stage 0, and otherwise
// `lockd2.STAGE.MODE.NAME.KEY`, with a `MODE.NAME.` for each lock. Whoever knows its key can resume
// the locks, so no message may contain any part of one, not even of a malformed one. The key comes
// last, so that a ticket that is cut short is malformed, and does not name other locks.
'use strict';

const { InvalidError } = require('./errors.js');
const { LIMITS } = require('./protocol.js');
const { newSecret } = require('./unique.js');
const { validateText } = require('./validate.js');

/** @import { AcquireCommand, LockSpec, TicketFields } from './protocol.js' */

const PLAIN_PREFIX = 'lockd1';
const STAGED_PREFIX = 'lockd2';
const KEY_DIGITS = 32;
const KEY = new RegExp(`^[0-9a-f]{${KEY_DIGITS}}$`);
const STAGE = /^[1-9][0-9]*$/;
const PERMITS = /^([1-9][0-9]*)of([1-9][0-9]*)$/;

/** The right to resume a grant's locks. It is immutable. */
class Ticket {
  /** @readonly */
  locks;
  /**
   * It rises with each handoff. Feature level 2 knows only stage 0.
   * @readonly
   */
  stage;

  #key;

  /**
   * @param {LockSpec[]} locks
   * @param {number} stage
   * @param {string} key
   */
  constructor(locks, stage, key) {
    this.locks = locks;
    this.stage = stage;
    this.#key = key;
  }

  /**
   * Returns a ticket with a new key.
   * @param {LockSpec[]} locks
   */
  static create(locks) {
    const isPlain = locks.length === 1 && !locks[0].mode;
    return new Ticket(locks, isPlain ? 0 : 1, newSecret().slice(0, KEY_DIGITS));
  }

  /**
   * Returns the ticket that a resume presents, and undefined for any other acquire.
   * @param {AcquireCommand} command
   */
  static presentedBy({ locks, stage = 0, hold_key: key }) {
    return key ? new Ticket(locks, stage, key) : undefined;
  }

  /**
   * Is the inverse of `format`, and throws InvalidError for any other text.
   * @param {unknown} text
   */
  static parse(text) {
    if (typeof text !== 'string') {
      throw malformed('it must be the string that grant.detach or grant.handOff gives');
    }
    const [prefix, ...parts] = text.trim().split('.'); // trim also removes a byte order mark
    if (prefix !== PLAIN_PREFIX && prefix !== STAGED_PREFIX) {
      throw malformed(`it must start with ${PLAIN_PREFIX} or ${STAGED_PREFIX}, and a dot`);
    }
    const key = parts.pop() ?? '';
    if (!KEY.test(key)) {
      throw malformed(`its key must be ${KEY_DIGITS} lowercase hexadecimal digits`);
    }
    if (prefix === STAGED_PREFIX) {
      return new Ticket(parseLocks(parts.slice(1)), parseStage(parts[0]), key);
    }
    if (parts.length !== 1) {
      throw malformed(`a ticket of ${PLAIN_PREFIX} must have three parts between dots`);
    }
    return new Ticket([{ name: parseName(parts[0]) }], 0, key);
  }

  /** Returns the ticket of the next stage, which has the same key. */
  next() {
    if (this.stage === LIMITS.stage) {
      throw new InvalidError('the ticket is at its last stage: use detach');
    }
    return new Ticket(this.locks, this.stage + 1, this.#key);
  }

  /** Returns the ticket as programs pass it on. */
  format() {
    if (this.stage === 0) {
      return [PLAIN_PREFIX, encode(this.locks[0].name), this.#key].join('.');
    }
    const locks = this.locks.flatMap(lock => [formatMode(lock), encode(lock.name)]);
    return [STAGED_PREFIX, this.stage, ...locks, this.#key].join('.');
  }

  /**
   * Returns the ticket as a detach or a finish presents it.
   * @returns {TicketFields}
   */
  fields() {
    const names = this.locks.map(({ name }) => name);
    return this.stage === 0
      ? { name: names[0], hold_key: this.#key }
      : { names, stage: this.stage, hold_key: this.#key };
  }

  /**
   * Returns the fields that make an acquire of the ticket's locks a resume.
   * @returns {Pick<AcquireCommand, 'resume' | 'hold_key' | 'stage'>}
   */
  resumeFields() {
    return { resume: true, hold_key: this.#key, stage: this.stage || undefined };
  }
}

/** @param {LockSpec} lock */
function formatMode({ mode, permits, limit }) {
  if (mode === 'permits') {
    return `${permits}of${limit}`;
  }
  return mode === 'shared' ? 's' : 'x';
}

/** @param {string} text */
function parseStage(text) {
  if (!STAGE.test(text) || Number(text) > LIMITS.stage) {
    throw malformed(`its stage must be a number from 1 to ${LIMITS.stage}`);
  }
  return Number(text);
}

/** @param {string[]} parts A mode and a name for each lock. */
function parseLocks(parts) {
  const count = parts.length / 2;
  if (!Number.isInteger(count) || count < 1 || count > LIMITS.locks) {
    throw malformed(`it must have a mode and a name for each of 1 to ${LIMITS.locks} locks`);
  }
  const locks = Array.from({ length: count }, (_, i) => ({
    name: parseName(parts[2 * i + 1]),
    ...parseMode(parts[2 * i]),
  }));
  if (new Set(locks.map(({ name }) => name)).size < count) {
    throw malformed('it must not name a lock twice');
  }
  return locks;
}

/**
 * @param {string} text
 * @returns {Omit<LockSpec, 'name'>}
 */
function parseMode(text) {
  if (text === 'x') {
    return {};
  }
  if (text === 's') {
    return { mode: 'shared' };
  }
  const [permits, limit] = PERMITS.exec(text)?.slice(1).map(Number) ?? [];
  if (!(permits <= limit && limit <= LIMITS.permits)) {
    throw malformed("a lock's mode must be x, s, or permits within a limit, such as 2of8");
  }
  return { mode: 'permits', permits, limit };
}

/** @param {string} encoded */
function parseName(encoded) {
  // Both decoders accept anything, so only the way back shows what they have dropped or replaced.
  const name = Buffer.from(encoded, 'base64url').toString();
  if (encode(name) !== encoded) {
    throw malformed("a lock's name must be UTF-8 in base64url, without padding");
  }
  return validateText("malformed ticket: a lock's name", name, LIMITS.nameSize);
}

/** @param {string} name */
function encode(name) {
  return Buffer.from(name).toString('base64url');
}

/** @param {string} cause */
function malformed(cause) {
  return new InvalidError(`malformed ticket: ${cause}`);
}

module.exports = { Ticket };
