// The wait-for graph of the longest queues, drawn and as a table.
import { el, find } from './dom.js';
import { whenEmpty } from './filtered.js';
import { firstOf, plural, who } from './format.js';
import { draw } from './graph.js';
import { lockLinks } from './locks.js';
import { REORDER_DELAY, Rows } from './rows.js';

const QUEUES = 12;
// Short, brief queues are omitted: they would flicker.
const [MOMENT, SHORT] = [1000, 2];

const columns = [
  { title: 'Waiter', header: true, value: (edge) => edge.waiter },
  { title: 'Lock', value: (edge) => lockLinks([edge.lock]) },
  { title: 'Held by', value: (edge) => firstOf(edge.holders.map((h) => h.name)) },
];

export class Waits {
  #graph = find('#waits .graph');
  #rows = new Rows(find('#waits table'), columns, '', REORDER_DELAY);
  #drawn = '';

  show(page) {
    const queues = queuesOf(page);
    const empty = whenEmpty(page.may, 'No client is waiting.');
    const what = JSON.stringify([queues, empty]);
    if (what !== this.#drawn) {
      this.#drawn = what;
      this.#graph.replaceChildren(...(queues.length ? draw(queues) : [el('p', { class: 'hint' }, empty)]));
    }
    find('#waits details').hidden = queues.length === 0;
    this.#rows.show(queues.flatMap(({ lock, holders, chained, others }) => [
      ...chained.map((w) => ({ key: `${lock} ${w.key}`, waiter: w.name, lock, holders })),
      ...(others ? [{ key: lock, waiter: plural(others, 'client'), lock, holders }] : []),
    ]));
  }
}

/**
 * queuesOf returns {lock, holders, chained, others, only} for the longest queues. only names a lone
 * waiter. chained are the waiters that block other waiters.
 * A nested lockd run also waits on behalf of the outer one.
 */
function queuesOf({ locks, sessions, now_ms: now }) {
  const waited = locks.filter(({ waiter_count: n, waiters }) => n > SHORT || (n > 0 && now - waiters[0].since_ms >= MOMENT));
  const holding = new Map(waited.flatMap((lock) => lock.holders.map((h) => [keyOf(h), who(h)])));
  const queues = waited.map((lock) => {
    const [chained, known] = [new Map(), new Set()];
    const far = sessions.filter((s) => s.waits.includes(lock.name)); // the page lists only the first waiters
    for (const w of [...lock.waiters, ...far]) {
      for (const key of [keyOf(w), ...(w.within ?? [])]) {
        if (!holding.has(key)) continue;
        chained.set(key, { key, name: key === keyOf(w) ? who(w) : holding.get(key) });
        known.add(keyOf(w));
      }
    }
    return {
      lock: lock.name,
      holders: lock.holders.map((h) => ({ key: keyOf(h), name: who(h) })),
      chained: [...chained.values()],
      others: Math.max(0, lock.waiter_count - known.size),
      only: lock.waiter_count === 1 ? who(lock.waiters[0]) : '',
    };
  });
  const weight = (queue) => queue.chained.length * 1e6 + queue.others;
  return queues.sort((a, b) => weight(b) - weight(a)).slice(0, QUEUES).sort((a, b) => (a.lock < b.lock ? -1 : 1));
}

const keyOf = ({ session, owner, label }) => (session === '0' ? `${owner} ${label}` : session);
