// A program that never closes its client releases its locks when the event loop ends, and then
// waits for its bridge's exit.
'use strict';

const { timers } = require('./runtime.js');

/**
 * @typedef {object} Closable
 * @property {(why: string, timeout: number) => unknown} close
 * @property {() => void} [exitsNow] Called if the process exits without waiting for `close`.
 */

/**
 * Asks a client's work to stop, and reports whether there was any left to ask.
 * @typedef {(why: string, timeout: number) => boolean} StopWork
 */

/** How long the exit may wait for the cluster, in milliseconds. */
const EXIT_TIMEOUT = 2000;
const WHY = 'the event loop has ended';

/** @type {Map<Closable, { stopWork?: StopWork, hasWaited: boolean }>} */
const closables = new Map();

/**
 * Other `beforeExit` listeners, and work that is asked to stop, can still use the locks. So a
 * session lasts until the event loop ends again. Work that has not returned by then never will.
 */
function closeAll() {
  for (const [closable, state] of closables) {
    if (state.stopWork?.(WHY, EXIT_TIMEOUT) || !state.hasWaited) {
      state.hasWaited = true;
      timers.setImmediate(() => {});
    } else {
      closable.close(WHY, EXIT_TIMEOUT);
    }
  }
}

function announceExit() {
  for (const closable of closables.keys()) {
    closable.exitsNow?.();
  }
}

/**
 * @param {Closable} closable
 * @param {StopWork} [stopWork]
 */
function closeAtExit(closable, stopWork) {
  if (closables.size === 0) {
    process.on('beforeExit', closeAll);
    process.on('exit', announceExit);
  }
  closables.set(closable, { stopWork, hasWaited: false });
}

/** @param {Closable} closable */
function cancelCloseAtExit(closable) {
  if (closables.delete(closable) && closables.size === 0) {
    process.off('beforeExit', closeAll);
    process.off('exit', announceExit);
  }
}

module.exports = { cancelCloseAtExit, closeAtExit };
