// The node's findings, as printed by lockd doctor and lockd advise.
import { find } from './dom.js';
import { lockLinks } from './locks.js';
import { Rows } from './rows.js';

const columns = [
  { title: 'Severity', value: (f) => f.severity, bad: (f) => f.severity === 'critical', class: 'severity' },
  { title: 'Affects', header: true, value: (f) => (f.locks ? lockLinks(f.locks) : f.node || 'cluster') },
  { title: 'Problem', value: (f) => f.problem, note: (f) => f.remedy },
];

export class FindingList {
  #section = find('#findings');
  #rows = new Rows(find('table', this.#section), columns, '');

  show({ findings }) {
    this.#section.hidden = findings.length === 0;
    this.#rows.show(findings.map((f) => ({ key: JSON.stringify([f.check, f.node, f.locks]), ...f })));
  }
}
