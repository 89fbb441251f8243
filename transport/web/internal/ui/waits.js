// The wait-for graph of the longest queues, drawn and as a table.
import { isCurrent, UNKNOWN } from './age.js';
import { el, find, text } from './dom.js';
import { whenEmpty } from './filtered.js';
import { cutNote, firstOf, plural, who } from './format.js';
import { draw } from './graph.js';
import { lockLinks } from './locks.js';
import { REORDER_DELAY, Rows } from './rows.js';

const QUEUES = 12;
// Short, brief queues are omitted: they would flicker.
const [MOMENT, SHORT] = [1000, 2];

const columns = [
  { title: 'Waiter', header: true, value: (edge) => edge.waiter },
  { title: 'Lock', value: (edge) => lockLinks([edge.lock]) },
  { title: 'Held by', value: (edge) => firstOf(edge.holders.map((h) => h.name), edge.holderCount) },
];

export class Waits {
  #graph = find('#waits .graph');
  #rows = new Rows(find('#waits table'), columns, '', REORDER_DELAY);
  #drawn = '';

  show(page) {
    const all = queuesOf(page);
    const queues = all.slice(0, QUEUES).sort((a, b) => (a.lock < b.lock ? -1 : 1));
    const brief = page.locks.some((lock) => lock.waiter_count > 0);
    const none = brief ? 'No client has waited for long.' : whenEmpty(page.may, 'No client is waiting.');
    const empty = isCurrent() ? none : UNKNOWN;
    const cut = cutNote(queues.length, all.length, 'listed locks with a queue');
    text(find('#waits .partial'), cut && `${cut} are drawn.`);
    const what = JSON.stringify([queues, empty]);
    if (what !== this.#drawn) {
      this.#drawn = what;
      this.#graph.replaceChildren(...(queues.length ? draw(queues) : [el('p', { class: 'hint' }, empty)]));
    }
    find('#waits details').hidden = queues.length === 0;
    this.#rows.show(queues.flatMap(({ lock, holders, holderCount, chained, others }) => [
      ...chained.map((w) => ({ key: `${lock} ${w.key}`, waiter: w.name, lock, holders, holderCount })),
      ...(others ? [{ key: lock, waiter: plural(others, 'client'), lock, holders, holderCount }] : []),
    ]));
  }
}

/**
 * queuesOf returns {lock, holders, holderCount, chained, others, only} for each queue, longest first. only names a lone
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
      holderCount: lock.holder_count,
      chained: [...chained.values()],
      others: Math.max(0, lock.waiter_count - known.size),
      only: lock.waiter_count === 1 ? who(lock.waiters[0]) : '',
    };
  });
  const weight = (queue) => queue.chained.length * 1e6 + queue.others;
  return queues.sort((a, b) => weight(b) - weight(a));
}

const keyOf = ({ session, owner, client }) => (session === '0' ? `${owner} ${client}` : session);
