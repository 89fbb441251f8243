'use strict';

const { errorOf, namesOf } = require('./results.js');
const { Ticket } = require('./ticket.js');
const { validateDuration, validateOptions, validateSignal } = require('./validate.js');

/** @import { Core } from './core.js' */

/**
 * @typedef {object} DiscardOptions
 * @property {number} [timeout] How long to wait for the confirmation, in milliseconds. The default
 *   is the client's timeout.
 * @property {AbortSignal} [signal] Makes the call reject with its reason, within about 50 ms.
 *   Unless it had aborted before the call, the discard continues, as after UnavailableError.
 */

/**
 * Is `client.discard`.
 * @param {Core} core
 * @param {string} text The ticket.
 * @param {DiscardOptions} options
 */
async function discard(core, text, options) {
  const ticket = Ticket.parse(text);
  const { timeout = core.settings.timeout, signal } = validateOptions(options, [
    'timeout',
    'signal',
  ]);
  validateDuration('timeout', timeout, 1);
  if (validateSignal(signal)?.aborted) {
    throw signal?.reason;
  }
  const closed = core.closedFor();
  if (closed) {
    throw errorOf(closed);
  }

  const finish = core.finishes.start(ticket);
  finish.hasCaller = true;
  const result = await core.finishes.wait(finish, timeout, signal);
  finish.hasCaller = false;
  if (result.status === 'ok') {
    return;
  }
  const continues = finish.state !== 'ended';
  if (continues && signal?.aborted) {
    throw signal.reason;
  }
  const problem = continues ? 'is not confirmed, and continues in the background' : 'has failed';
  const error = `the discard of ${namesOf(ticket.locks)} ${problem}: ${result.error}`;
  throw errorOf({ ...result, error });
}

module.exports = { discard };
