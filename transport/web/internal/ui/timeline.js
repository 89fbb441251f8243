// Who held and who waited for one lock: a lane per client, with time running to the right.
import { isCurrent, UNKNOWN } from './age.js';
import { now } from './clock.js';
import { el, find, svg, text } from './dom.js';
import { plural, reason, took } from './format.js';
import { breakable } from './names.js';

const LANES = 10;
// The narrowest bar, in percent, so that a brief hold is visible.
const WIDTH_MIN = 0.3;
// A span that ends for another reason gets a mark.
const ORDINARY = ['', 'ok', 'queued'];

export class Timeline {
  #root = find('#timeline');
  #lanes = find('.lanes', this.#root);
  #lock = null;

  constructor() {
    this.#root.addEventListener('change', () => this.#draw());
    // Spans grow even while no page arrives.
    setInterval(() => document.body.dataset.state === 'live' && this.show(this.#lock), 1000);
  }

  /** show draws a lock's timeline. It is paused under the pointer, so that tooltips can be read. */
  show(lock) {
    const held = lock?.name === this.#lock?.name && matchMedia('(hover: hover)').matches && this.#lanes.matches(':hover');
    this.#lock = lock;
    if (lock && !held) this.#draw();
  }

  #draw() {
    const { timeline, since_ms: since } = this.#lock;
    const to = now();
    const range = Number(find(':checked', this.#root).value);
    const from = Math.min(to - 1, Math.max(since, timeline[0]?.from_ms ?? to, to - range));
    const lanes = [...Map.groupBy(timeline.filter((span) => (span.to_ms ?? to) >= from), programOf)].flatMap(lanesOf);
    const shown = lanes
      .sort(([, a], [, b]) => lastHeld(b, to) - lastHeld(a, to))
      .slice(0, LANES)
      .sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }));
    const ticks = [1, 0.5].map((share) => `${took(Math.round((to - from) * share))} ${isCurrent() ? 'ago' : 'earlier'}`);
    const axis = el('small', { class: 'axis' }, ...[...ticks, isCurrent() ? 'now' : 'last known'].map((tick) => el('span', {}, tick)));
    this.#lanes.replaceChildren(...shown.flatMap(([client, spans]) => drawLane(client, spans, { from, to, since })), axis);
    this.#lanes.hidden = lanes.length === 0;
    find('.legend', this.#root).hidden = lanes.length === 0;
    text(find('.hint', this.#root), isCurrent() ? 'No recent holds or waits.' : UNKNOWN);
    find('.hint', this.#root).hidden = lanes.length > 0;
    text(find('.omitted', this.#root), lanes.length > LANES ? `${LANES} of ${plural(lanes.length, 'client')} shown` : '');
  }
}

/** programOf drops the process ID from a default label, host/pid/program, since each run has a new one. */
const programOf = (span) => span.client.replace(/^([^/]+)\/\d+\//, '$1/');

/**
 * lanesOf returns [name, spans] for each lane of a program. Runs share a lane unless they overlap.
 * A run is a session, or one span of a client that has none.
 */
function lanesOf([program, spans]) {
  const lanes = [];
  for (const run of Map.groupBy(spans, (span) => (span.session === '0' ? span : span.session)).values()) {
    let lane = lanes.find(({ end }) => end <= run[0].from_ms);
    if (!lane) lanes.push(lane = { spans: [] });
    lane.spans.push(...run);
    lane.end = Math.max(...run.map((span) => span.to_ms ?? Infinity));
  }
  const isOneOfSeveral = (lane) => lanes.length > 1 && lane.spans.every((span) => span.client === lane.spans[0].client);
  return lanes.map((lane) => [isOneOfSeveral(lane) ? lane.spans[0].client : program, lane.spans]);
}

/** lastHeld ranks the lanes if there are too many: recent holders first, and then the earliest waiters. */
const lastHeld = (spans, to) => Math.max(0, ...spans.filter((span) => span.held).map((span) => span.to_ms ?? to));

function drawLane(client, spans, scale) {
  const holds = spans.filter((span) => span.held);
  const waits = spans.filter((span) => !span.held);
  const label = `${plural(holds.length, 'hold')}, ${plural(waits.length, 'wait')}`;
  return [
    el('span', { class: 'client' }, ...breakable(client)),
    svg('svg', { role: 'img', 'aria-label': label }, ...[...waits, ...holds].map((span) => drawSpan(span, scale))),
  ];
}

function drawSpan(span, { from, to, since }) {
  const percent = (ms) => Math.min(100, Math.max(0, (100 * (ms - from)) / (to - from)));
  const end = span.to_ms ?? to;
  const x = Math.min(percent(span.from_ms), 100 - WIDTH_MIN);
  const width = Math.max(percent(end) - x, WIDTH_MIN);
  const shape = span.held ? { class: 'hold', y: 3, height: 16 } : { class: 'wait', y: 9, height: 4 };
  const cut = !ORDINARY.includes(span.reason);
  const verb = span.held ? 'held' : 'waited';
  const length = (span.from_ms === since ? 'at least ' : '') + took(Math.max(0, Math.round(end - span.from_ms)));
  return svg('g', {},
    svg('title', {}, `${span.client} ${verb} for ${length}${cut ? `, ${reason(span.reason)}` : ''}`),
    svg('rect', { ...shape, x: `${x}%`, width: `${width}%`, rx: 2 }),
    cut ? svg('circle', { class: 'cut', cx: `${x + width}%`, cy: 11, r: 4.5 }) : '');
}
