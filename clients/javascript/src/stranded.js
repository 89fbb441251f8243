// Only its own session can abandon a detach. If that ends first, as in a long partition, a hold can
// remain whose ticket no caller has. Another session can still resume that hold, and free it.
'use strict';

const { now } = require('./clock.js');
const { newSalt } = require('./unique.js');

/** @import { DetachCommand } from './protocol.js' */
/** @import { Session } from './session.js' */

/** Frees the holds that a client's unfinished detaches might have left. */
class StrandedHolds {
  #newSession;
  /** @type {Set<Session>} */
  #sessions = new Set();
  #isClosed = false;

  /** @param {() => Session} newSession Returns one that never delays the exit. */
  constructor(newSession) {
    this.#newSession = newSession;
  }

  /**
   * Tries until the hold would have expired anyway. It never rejects.
   * @param {DetachCommand} detach Its session has ended.
   */
  async free(detach) {
    const deadline = now() + detach.max_hold_ms;
    let isDone = false;
    while (!isDone && !this.#isClosed && now() < deadline) {
      const session = this.#newSession();
      this.#sessions.add(session);
      const { status } = await resumeAndFree(session, detach, deadline);
      isDone = status !== 'lost';
      this.#sessions.delete(session);
      await session.close('its work is done');
    }
  }

  close() {
    this.#isClosed = true;
    this.#sessions.forEach(session => session.close('the client was closed'));
  }
}

/**
 * @param {Session} session
 * @param {DetachCommand} detach
 * @param {number} deadline A local time.
 */
async function resumeAndFree(session, { name, hold_key }, deadline) {
  const resumed = await session.call(
    { op: 'acquire', locks: [{ name }], wait_ms: 0, salt: newSalt(), resume: true, hold_key },
    { deadline },
  );
  return resumed.hold
    ? session.call({ op: 'release', grant: resumed.hold.id, frees: true }, { deadline })
    : resumed;
}

module.exports = { StrandedHolds };
