// @ts-check
// The locks whose names begin with the chosen name.
import { count as countOf } from './age.js';
import { find, text } from './dom.js';
import { number, printable } from './format.js';
import { link } from './names.js';
import { Rows } from './rows.js';

/** @typedef {{ name: string, holder_count: number, waiter_count: number }} Match */

/** @type {{ title: string, header?: boolean, class?: string, value: (m: Match) => Node | string }[]} */
const columns = [
  { title: 'Lock', header: true, value: (m) => link('lock', m.name) },
  { title: 'Holders', class: 'number', value: (m) => countOf(m.holder_count) },
  { title: 'Queue', class: 'number', value: (m) => countOf(m.waiter_count) },
];

export class MatchList {
  #root = find('#matches');
  #rows = new Rows(find('table', this.#root), columns, '');
  #prefix = '';

  /**
   * show displays a page's matches.
   * @param {{ prefix: string, locks: Match[], count: number, more?: boolean } | undefined} matches
   */
  show(matches) {
    this.#root.hidden = !matches?.count;
    if (!matches) return;
    const { prefix, locks, count, more } = matches;
    if (prefix !== this.#prefix) this.#rows.reorder();
    this.#prefix = prefix;
    const total = `${more ? 'at least ' : ''}${number(count)}`;
    const amount = locks.length < count ? `${number(locks.length)} of ${total}` : total;
    text(find('h3', this.#root), `Locks that begin with “${printable(prefix)}”: ${amount}`);
    this.#rows.show(locks.map((m) => ({ key: m.name, ...m })));
  }
}
