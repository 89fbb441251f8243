// A ticket is `lockd1.NAME.KEY`. Whoever knows its key can resume the lock, so no message may
// contain any part of one, not even of a malformed one. The key comes last, so that a ticket that
// is cut short is malformed, and does not name another lock.
'use strict';

const { InvalidError } = require('./errors.js');
const { LIMITS } = require('./protocol.js');
const { newSecret } = require('./unique.js');
const { validateText } = require('./validate.js');

const PREFIX = 'lockd1';
const KEY_DIGITS = 32;
const KEY = new RegExp(`^[0-9a-f]{${KEY_DIGITS}}$`);

/**
 * Returns a new ticket for a lock, and its key.
 * @param {string} name
 */
function newTicket(name) {
  const key = newSecret().slice(0, KEY_DIGITS);
  return { key, ticket: `${PREFIX}.${encode(name)}.${key}` };
}

/**
 * Returns a ticket's key and the name of its lock, or throws InvalidError.
 * @param {unknown} ticket
 */
function parseTicket(ticket) {
  if (typeof ticket !== 'string') {
    throw malformed('it must be the string to which grant.detach resolves');
  }
  const parts = ticket.trim().split('.'); // trim also removes a byte order mark
  const [prefix, encoded, key] = parts;
  if (prefix !== PREFIX || parts.length !== 3) {
    throw malformed(`it must have three parts between dots, of which the first is ${PREFIX}`);
  }
  if (!KEY.test(key)) {
    throw malformed(`its key must be ${KEY_DIGITS} lowercase hexadecimal digits`);
  }
  // Both decoders accept anything, so only the way back shows what they have dropped or replaced.
  const name = Buffer.from(encoded, 'base64url').toString();
  if (encode(name) !== encoded) {
    throw malformed("its lock's name must be UTF-8 in base64url, without padding");
  }
  return { key, name: validateText("malformed ticket: its lock's name", name, LIMITS.nameSize) };
}

/** @param {string} name */
function encode(name) {
  return Buffer.from(name).toString('base64url');
}

/** @param {string} cause */
function malformed(cause) {
  return new InvalidError(`malformed ticket: ${cause}`);
}

module.exports = { newTicket, parseTicket };
