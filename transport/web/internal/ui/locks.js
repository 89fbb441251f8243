// The locks with the most traffic, or with the longest queues.
import { count, isCurrent } from './age.js';
import { find, text } from './dom.js';
import { whenEmpty } from './filtered.js';
import { cutNote, firstOf, holder, number, rate } from './format.js';
import { link } from './names.js';
import { REORDER_DELAY, Rows } from './rows.js';

const ROWS = 50;

const columns = [
  { title: 'Lock', header: true, value: (l) => lockLinks([l.name]) },
  { title: 'Held by', class: 'wide', value: heldBy },
  { title: 'For', class: 'number', since: (l) => l.holders[0]?.since_ms ?? null },
  { title: 'Queue', class: 'number', value: (l) => count(l.waiter_count) },
  { title: 'Grants/s', class: 'number', value: (l) => (isCurrent() ? rate(l.grants_per_s) : '–') },
];

function heldBy(lock) {
  if (isCurrent()) return firstOf(lock.holders.map(holder), lock.holder_count);
  return lock.holder_count ? `last known: ${firstOf(lock.holders.map(holder), lock.holder_count)}` : 'unknown';
}

const orders = {
  traffic: (a, b) => b.grants_per_s - a.grants_per_s || b.waiter_count - a.waiter_count,
  queue: (a, b) => b.waiter_count - a.waiter_count || b.grants_per_s - a.grants_per_s,
};

export class LockList {
  #rows = new Rows(find('#locks table'), columns, '', REORDER_DELAY);
  #locks = [];
  #inUse = null; // how many locks are, if the viewer may read them all
  #order = 'traffic';

  constructor() {
    find('#locks fieldset').addEventListener('change', (event) => {
      this.#order = event.target.value;
      this.#rows.reorder();
      this.#render();
    });
  }

  show({ locks, may, totals }) {
    this.#rows.setEmpty(whenEmpty(may, 'No locks are held.'));
    this.#locks = locks;
    this.#inUse = may.all ? totals.locks : null;
    this.#render();
  }

  #render() {
    const sorted = [...this.#locks].sort(orders[this.#order]); // stable, so ties stay sorted by name
    const listed = sorted.slice(0, ROWS);
    this.#rows.show(listed.map((lock) => ({ key: lock.name, ...lock })));
    const held = listed.filter((lock) => lock.holder_count + lock.waiter_count > 0).length;
    let cut = cutNote(held, this.#inUse, 'locks in use');
    if (this.#inUse === null && listed.length === ROWS) cut = `At most ${ROWS} locks`;
    text(find('#locks .partial'), cut && `${cut} are listed. To find another, type its name or a prefix above.`);
  }
}

/** lockLinks returns comma-separated links to locks, and says how many of total are not listed. */
export function lockLinks(names, total = 0) {
  const links = names.flatMap((name) => [', ', link('lock', name)]).slice(1);
  return total > names.length ? [...links, ` and ${number(total - names.length)} more`] : links;
}
