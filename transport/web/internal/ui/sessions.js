// The sessions that hold and wait for the most locks.
import { count } from './age.js';
import { find, text } from './dom.js';
import { whenEmpty } from './filtered.js';
import { cutNote, who } from './format.js';
import { lockLinks } from './locks.js';
import { REORDER_DELAY, Rows } from './rows.js';

const ROWS = 50;

const columns = [
  { title: 'Session', header: true, value: who },
  { title: 'Locks', class: 'wide', value: locksOf },
  { title: 'Held', class: 'number', value: (s) => count(s.hold_count) },
  { title: 'Waits', class: 'number', value: (s) => count(s.wait_count) },
];

export class SessionList {
  #rows = new Rows(find('#sessions table'), columns, '', REORDER_DELAY);

  show({ sessions, may, totals }) {
    const none = totals.locks > 0 ? 'No session has held or waited for a lock for long.' : 'No session holds or waits for a lock.';
    this.#rows.setEmpty(whenEmpty(may, none));
    this.#rows.show(sessions.slice(0, ROWS).map((session) => ({ key: session.session, ...session })));
    const cut = sessions.length >= ROWS ? cutNote(ROWS, totals.sessions, 'open sessions') : '';
    text(find('#sessions .partial'), cut && `${cut} are listed. lockd sessions lists all.`);
  }
}

function locksOf(session) {
  const wanted = lockLinks([...new Set(session.waits)]);
  if (wanted.length) wanted.unshift(session.hold_count ? ', waits for ' : 'waits for ');
  return [...lockLinks(session.holds, session.hold_count), ...wanted];
}
