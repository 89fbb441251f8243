// Builds NotAcquiredError from a node's refusal, in the words of the Go and Python clients.
'use strict';

const { NotAcquiredError } = require('./errors.js');
const { quote } = require('./text.js');

/** @import { Blocker } from './protocol.js' */

// Intl would load its data for one word, and some runtimes lack it.
const MONTHS =
  'January February March April May June July August September October November December';

/**
 * Returns the error for a refusal that says who was in the way.
 * @param {string} status
 * @param {Blocker} blocker
 * @param {string} suffix Ends the message.
 */
function blockedError(status, { name, who, why = '', role, for_ms: age, left_ms: left }, suffix) {
  const now = new Date();
  const since = new Date(now.getTime() - age);
  const until = left ? new Date(now.getTime() + left) : undefined;
  const queued = role !== 'holder';
  const ahead = role === 'writer' ? 'a writer' : 'another client';
  const end = until ? ` until ${clock(until, now)}` : '';
  const text = queued
    ? `${ahead} is ahead in the queue: ${who}, waiting since ${clock(since, now)}`
    : `held by ${who} since ${clock(since, now)}${end}${why && `: ${why}`}`;
  const line = text.replace(/[\n\t]/g, '\ufffd'); // the error replaces the other control characters
  const error = new NotAcquiredError(`${quote(name)}: not acquired: ${line}${suffix}`, status);
  return Object.assign(error, { lock: name, who, why, queued, since, until });
}

/**
 * Includes the date unless it is today.
 * @param {Date} time
 * @param {Date} now
 */
function clock(time, now) {
  const hour = [time.getHours(), time.getMinutes()].map(n => String(n).padStart(2, '0')).join(':');
  if (time.toDateString() === now.toDateString()) {
    return hour;
  }
  const year = time.getFullYear() === now.getFullYear() ? '' : ` ${time.getFullYear()}`;
  return `${time.getDate()} ${MONTHS.split(' ')[time.getMonth()]}${year} ${hour}`;
}

module.exports = { blockedError };
