// The locks with the most traffic, or with the longest queues.
import { find } from './dom.js';
import { whenEmpty } from './filtered.js';
import { firstOf, holder, number, rate } from './format.js';
import { link } from './names.js';
import { REORDER_DELAY, Rows } from './rows.js';

const ROWS = 50;

const columns = [
  { title: 'Lock', header: true, value: (l) => lockLinks([l.name]) },
  { title: 'Held by', class: 'wide', value: (lock) => firstOf(lock.holders.map(holder), lock.holder_count) },
  { title: 'For', class: 'number', since: (l) => l.holders[0]?.since_ms ?? null },
  { title: 'Queue', class: 'number', value: (l) => number(l.waiter_count) },
  { title: 'Grants/s', class: 'number', value: (l) => rate(l.grants_per_s) },
];

const orders = {
  traffic: (a, b) => b.grants_per_s - a.grants_per_s || b.waiter_count - a.waiter_count,
  queue: (a, b) => b.waiter_count - a.waiter_count || b.grants_per_s - a.grants_per_s,
};

export class LockList {
  #rows = new Rows(find('#locks table'), columns, '', REORDER_DELAY);
  #locks = [];
  #order = 'traffic';

  constructor() {
    find('#locks fieldset').addEventListener('change', (event) => {
      this.#order = event.target.value;
      this.#rows.reorder();
      this.#render();
    });
  }

  show({ locks, may }) {
    this.#rows.setEmpty(whenEmpty(may, 'No locks are held.'));
    this.#locks = locks;
    this.#render();
  }

  #render() {
    const sorted = [...this.#locks].sort(orders[this.#order]); // stable, so ties stay sorted by name
    this.#rows.show(sorted.slice(0, ROWS).map((lock) => ({ key: lock.name, ...lock })));
  }
}

/** lockLinks returns comma-separated links to locks, and says how many of count are not listed. */
export function lockLinks(names, count = 0) {
  const links = names.flatMap((name) => [', ', link('lock', name)]).slice(1);
  return count > names.length ? [...links, ` and ${number(count - names.length)} more`] : links;
}
