// A program that never closes its client releases its locks when the event loop ends.
'use strict';

/** @typedef {{ close(why: string, timeout: number): unknown }} Closable */

/** How long the exit may wait for the cluster, in milliseconds. */
const EXIT_TIMEOUT = 2000;

/** @type {Set<Closable>} */
const sessions = new Set();

function closeAll() {
  for (const session of sessions) {
    session.close('the event loop has ended', EXIT_TIMEOUT);
  }
}

/** @param {Closable} session */
function closeAtExit(session) {
  if (sessions.size === 0) {
    process.on('beforeExit', closeAll);
  }
  sessions.add(session);
}

/** @param {Closable} session */
function cancelCloseAtExit(session) {
  if (sessions.delete(session) && sessions.size === 0) {
    process.off('beforeExit', closeAll);
  }
}

module.exports = { cancelCloseAtExit, closeAtExit };
