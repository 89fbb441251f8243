// The node's findings, as printed by lockd doctor, and then rejected deadlocks and long waits.
import { find, text } from './dom.js';
import { cutNote } from './format.js';
import { lockLinks } from './locks.js';
import { Rows } from './rows.js';

const columns = [
  { title: 'Kind', value: (f) => f.kind, bad: (f) => f.kind === 'critical', class: 'badge' },
  { title: 'Affects', header: true, value: (f) => (f.locks ? lockLinks(f.locks) : f.node || 'cluster') },
  { title: 'Problem', value: (f) => f.problem, note: (f) => f.remedy },
];

export class FindingList {
  #section = find('#findings');
  #rows = new Rows(find('table', this.#section), columns, '');

  show(page) {
    const all = [
      ...(page.responds ? page.findings : []).map((f) => ({ kind: f.severity, ...f })),
      ...page.deadlocks.map((d) => ({ kind: 'deadlock', ...d })),
      ...page.long_waits.map((w) => ({ kind: 'long wait', ...w })),
    ];
    const cut = cutNote(all.length, all.length + page.omitted, 'findings');
    text(find('.partial', this.#section), cut && `${cut} are listed.`);
    this.#section.hidden = all.length === 0;
    this.#rows.show(all.map((f) => ({ key: JSON.stringify([f.kind, f.check, f.node, f.locks]), ...f })));
  }
}
