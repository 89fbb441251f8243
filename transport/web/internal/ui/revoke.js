// @ts-check
// The dialog that revokes one hold.
import { change, segment } from './api.js';
import { ask } from './ask.js';
import { plural, who } from './format.js';

/**
 * @typedef {object} Hold
 * @property {{ name: string, kind: string, holder_count: number, waiter_count: number }} lock
 * @property {string} client
 * @property {string} session '0' if it has none.
 * @property {string} token
 * @property {number} permits
 */

/** @param {Hold} hold */
export function askToRevoke(hold) {
  const { lock, session, token } = hold;
  ask({
    title: `Revoke ${lock.name}?`,
    explanation:
      `This ends the hold of ${who(hold)}, with token ${token}. ${consequence(hold)} ` +
      'The holder may still be writing: only a resource that checks fencing tokens rejects those writes.',
    yes: 'Revoke',
    act: async () => {
      const what = session === '0' ? { token } : { session, token }; // never revoke a later holder
      const done = await change(`v1/locks/${segment(lock.name)}/revoke`, what);
      if (done.grants === 0) throw new Error('That hold has already ended. Nothing was revoked.');
    },
  });
}

/**
 * consequence promises no waiter the lock: it might need other locks, or have disconnected.
 * @param {Hold} hold
 */
function consequence({ lock, permits }) {
  const others = lock.holder_count - 1;
  const remain = `${plural(others, 'other hold remains', 'other holds remain')}`;
  if (lock.kind === 'semaphore') return `It frees ${plural(permits, 'permit')}${others ? `, and ${remain}` : ''}.`;
  if (others > 0) return `${remain}, so the lock stays held.`;
  return lock.waiter_count > 0 ? 'The lock then goes to the first waiter that can take it.' : 'No client is waiting.';
}
