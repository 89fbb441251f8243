// Other clients choose names and labels, which must not control a terminal or forge a line of a log.
'use strict';

const UNPRINTABLE = /[^\p{L}\p{M}\p{N}\p{P}\p{S} \n\t]/gu;

/** The length of the longest lock name, so that every valid name is quoted whole. */
const QUOTED_LENGTH_MAX = 512;

/** How much of a longer input is quoted: enough to recognize it. */
const START_LENGTH = 64;

/**
 * Replaces a message's control characters with U+FFFD, except for newlines and tabs.
 * @param {string} [message]
 */
function printable(message = '') {
  return String(message).replace(UNPRINTABLE, '\ufffd');
}

/**
 * Returns a printable JSON string for a message. Of a long input, it has only the start.
 * @param {unknown} input
 * @returns {string}
 */
function quote(input) {
  const text = String(input);
  if (text.length > QUOTED_LENGTH_MAX) {
    return `${quote(text.slice(0, START_LENGTH))}... (${text.length} characters)`;
  }
  return JSON.stringify(text).replace(UNPRINTABLE, found => found.replace(/./gs, escapeUnit));
}

/** @param {string} unit One UTF-16 code unit. */
function escapeUnit(unit) {
  return `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
}

module.exports = { printable, quote };
