// The cluster's totals, each with a graph of the last minutes.
import { isCurrent } from './age.js';
import { attribute, el, find, svg, text } from './dom.js';
import { duration, latency, number, rate, took } from './format.js';

// The graph's coordinates: one unit per step, from the oldest to the newest.
const [STEPS, HEIGHT] = [60, 40];

// key is a field of the page's trends. In a sparse one, 0 means that nothing was measured.
const measures = [
  { title: 'Grants/s', key: 'grants_per_s', format: rate },
  { title: 'Waiting', key: 'waiting', format: number },
  { title: 'Commit latency', key: 'commit_ms', format: latency, sparse: true },
  { title: 'Held', key: 'held', format: number },
  { title: 'Sessions', key: 'sessions', format: number },
];

export class Totals {
  #tiles = measures.map((measure) => new Tile(measure));

  show(page) {
    for (const tile of this.#tiles) tile.show(page);
  }
}

class Tile {
  #measure;
  #value = el('dd', { class: 'value' });
  #caption = el('small');
  #area = svg('path', { class: 'area' });
  #line = svg('path', { class: 'line' });
  #values = []; // newest first; null if unknown
  #step = 0;
  #pointed = -1; // the index of the value under the pointer

  constructor(measure) {
    this.#measure = measure;
    const graph = svg('svg', {
      viewBox: `0 0 ${STEPS - 1} ${HEIGHT}`,
      preserveAspectRatio: 'none',
      'aria-hidden': 'true',
      pointermove: (event) => this.#describe(Math.round((1 - event.offsetX / graph.clientWidth) * (STEPS - 1))),
      pointerleave: () => this.#describe(-1),
    }, this.#area, this.#line);
    const parts = [el('dt', {}, measure.title), this.#value, el('dd', {}, graph, this.#caption)];
    find('#totals dl').append(el('div', { class: measure.key }, ...parts));
  }

  show({ totals, trends }) {
    const { key, format, sparse } = this.#measure;
    this.#step = trends.step_ms;
    this.#values = trends[key].map((value) => (sparse && value === 0 ? null : value));
    const current = totals[key] ?? this.#values.find((value) => value !== null);
    text(this.#value, current === undefined || !isCurrent() ? '–' : format(current));
    const runs = runsOf(this.#values);
    attribute(this.#line, 'd', runs.map((run) => `M${run.join(' ')}h0`).join('')); // h0 draws a lone point
    attribute(this.#area, 'd', runs.map((run) => `M${run.join(' ')}V${HEIGHT}H${run[0][0]}Z`).join(''));
    this.#describe(this.#pointed);
  }

  /** describe states the graph's scale, or the value under the pointer. */
  #describe(pointed) {
    this.#pointed = pointed;
    const { format } = this.#measure;
    const value = this.#values[pointed] ?? null;
    if (!isCurrent()) {
      text(this.#caption, 'unknown');
    } else if (value !== null) {
      text(this.#caption, `${format(value)}, ${took((pointed + 1) * this.#step)} ago`);
    } else if (this.#values.some((known) => known !== null)) {
      text(this.#caption, `${duration(STEPS * this.#step)}, peak ${format(Math.max(...this.#values))}`);
    } else {
      text(this.#caption, 'no data');
    }
  }
}

/** runsOf returns the points [x, y] of each run of known values. The scale starts at zero. */
function runsOf(values) {
  const peak = Math.max(0, ...values) || 1;
  const runs = [[]];
  values.forEach((value, age) => {
    if (value === null) runs.push([]);
    else runs.at(-1).push([STEPS - 1 - age, (HEIGHT * (1 - value / peak)).toFixed(1)]);
  });
  return runs.filter((run) => run.length > 0);
}
