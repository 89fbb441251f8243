// Live tables. A row keeps its element, and with it the focus and the selection. Rows are not moved
// or removed while the pointer or the focus is in the table. An obsolete row then keeps its place
// and its header, but shows no data, which would contradict the rest of the page.
//
// To add a column, add an object to the table's list of columns:
//   title    the heading
//   value    item => the content: a string, or a list of strings and elements
//   since    instead of value: item => a machine time (or null), shown as a running duration
//   action   instead of value: {label, class, describe(item), allowed(item), run(item)}, a button
//   note     item => small print below the content
//   bad      item => whether to highlight the cell
//   class    number (right-aligned), wide (hidden on phones), or word (never wrapped)
//   header   whether the cell is the row's header
//   tooltip  explains the heading
// The items come from the page that overview/document.go defines, or from jsondoc/job.go.
import { isCurrent, UNKNOWN } from './age.js';
import { since } from './clock.js';
import { attribute, el, text } from './dom.js';
import { showNames } from './names.js';

/** REORDER_DELAY is how long a busy list keeps its order, in milliseconds. */
export const REORDER_DELAY = 5000;
// A collapsed table shows this many rows.
const SHORT = 12;
// While the order is frozen, new rows are appended, up to this total.
const MOST = 200;

const classOf = (column) => (column.action ? 'act' : column.class);

function makeHeading(column) {
  const title = column.action ? el('span', { class: 'unseen' }, column.title) : column.title;
  return el('th', { scope: 'col', class: classOf(column), title: column.tooltip }, title);
}

/** makeCell returns {cell, show(item)}. */
function makeCell(column) {
  const { action, header } = column;
  let current;
  const content = action ? el('button', { class: action.class, click: () => action.run(current) }, action.label) : el('span');
  const note = column.note ? [el('small')] : [];
  const cell = el(header ? 'th' : 'td', { scope: header ? 'row' : undefined, class: classOf(column) }, content, ...note);
  const show = (item) => {
    current = item;
    if (action) {
      content.hidden = !action.allowed(item);
      attribute(content, 'aria-label', action.describe(item));
    } else if (column.since) {
      since(content, column.since(item));
    } else {
      showNames(content, column.value(item));
    }
    if (column.note) showNames(note[0], column.note(item));
    if (column.bad) cell.classList.toggle('bad', column.bad(item));
  };
  return { cell, show };
}

function makeRow(columns) {
  const cells = columns.map(makeCell);
  return { row: el('tr', {}, ...cells.map((c) => c.cell)), show: (item) => cells.forEach((c) => c.show(item)) };
}

export class Rows {
  #body = el('tbody');
  #columns;
  #rows = new Map(); // by key: {row, show}
  #ordered = -Infinity; // when the rows were last sorted
  #all = false; // whether the table is expanded
  #more;
  #empty;
  #emptyText;
  #interval;

  /** empty is shown instead of an empty table. interval is the minimum time between reorderings. */
  constructor(table, columns, empty, interval = 0) {
    this.#interval = interval;
    this.#columns = columns;
    this.#empty = el('p', { class: 'hint', hidden: true });
    this.#emptyText = empty;
    this.#more = el('button', { class: 'more', hidden: true, click: () => { this.#all = !this.#all; this.#cut(); } });
    table.append(el('thead', {}, el('tr', {}, ...columns.map(makeHeading))), this.#body);
    table.after(this.#empty, this.#more);
  }

  /** reorder makes the next call of show sort the rows immediately. */
  reorder() { this.#ordered = -Infinity; }

  /** setEmpty changes what is shown instead of an empty table. */
  setEmpty(empty) { this.#emptyText = empty; }

  /** show displays one row per item. Items with the same key are distinguished by their order. */
  show(items) {
    const keys = new Set();
    for (const item of items) {
      const { key } = item;
      for (let n = 2; keys.has(item.key); n++) item.key = `${key} ${n}`;
      keys.add(item.key);
    }
    const [free, held] = [this.#free(), this.#ordered !== -Infinity && this.held];
    for (const [key, { row }] of this.#rows) {
      row.classList.toggle('gone', !keys.has(key));
      if (!keys.has(key) && !held) {
        row.remove();
        this.#rows.delete(key);
      }
    }
    let before = null;
    for (const item of items) {
      let known = this.#rows.get(item.key);
      if (!known && this.#rows.size >= MOST) continue;
      if (!known) {
        known = makeRow(this.#columns);
        this.#rows.set(item.key, known);
        this.#body.append(known.row);
      }
      known.show(item);
      if (free) {
        const position = before ? before.nextSibling : this.#body.firstChild;
        if (position !== known.row) this.#body.insertBefore(known.row, position);
        before = known.row;
      }
    }
    if (free) this.#ordered = performance.now();
    this.#body.parentElement.hidden = items.length === 0 && this.#rows.size === 0;
    text(this.#empty, isCurrent() ? this.#emptyText : UNKNOWN);
    this.#empty.hidden = !this.#body.parentElement.hidden;
    this.#cut();
  }

  /** held reports whether the pointer or the focus is in the table. */
  get held() {
    return this.#body.contains(document.activeElement) || (matchMedia('(hover: hover)').matches && this.#body.matches(':hover'));
  }

  #free() {
    return this.#ordered === -Infinity || (!this.held && performance.now() - this.#ordered >= this.#interval);
  }

  /** cut hides all but the first rows of a collapsed table. */
  #cut() {
    const rows = this.#body.rows;
    for (let i = 0; i < rows.length; i++) rows[i].hidden = !this.#all && i >= SHORT;
    this.#more.hidden = rows.length <= SHORT;
    text(this.#more, this.#all ? `Show the first ${SHORT}` : `Show ${rows.length - SHORT} more`);
  }
}
