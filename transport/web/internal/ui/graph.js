// Draws the wait-for graph: one tree per holder, with its waiters below it.
import { svg } from './dom.js';
import { number } from './format.js';

const [WIDTH, HEIGHT, INDENT, GAP] = [250, 40, 24, 8];
const LETTERS = 34;

/** draw returns the trees for the queues from waits.js. */
export function draw(queues) {
  const waiting = new Set(queues.flatMap((queue) => queue.chained.map((w) => w.key)));
  const holders = queues.filter((queue) => queue.holders.length).map((queue) => queue.holders[0]);
  const drawn = new Set();
  const trees = [];
  // Holders that are not waiting are roots. A cycle (a deadlock) has none, so it starts anywhere.
  for (const holder of [...holders.filter((h) => !waiting.has(h.key)), ...holders]) {
    if (drawn.has(holder.key)) continue;
    const held = queues.filter((queue) => queue.holders[0]?.key === holder.key);
    const boxes = [];
    const what = held.length === 1 ? held[0].lock : `${number(held.length)} of these`;
    grow(queues, boxes, drawn, { ...holder, why: `holds ${what}` }, []);
    trees.push(drawTree(boxes));
  }
  return trees;
}

/** grow adds a box and, below it, its waiters. A client that is already drawn is not expanded again. */
function grow(queues, boxes, drawn, one, path) {
  const row = boxes.length;
  const cycle = path.some((above) => above.key === one.key);
  boxes.push({ name: one.name, why: cycle ? `${one.why}: a cycle` : one.why, cycle, depth: path.length, above: path.at(-1)?.row });
  if (drawn.has(one.key)) return;
  drawn.add(one.key);
  for (const queue of queues) {
    if (queue.holders[0]?.key !== one.key) continue;
    const what = queue.lock + (queue.holderCount > 1 ? `, held by ${number(queue.holderCount)}` : '');
    const here = [...path, { key: one.key, row }];
    for (const waiter of queue.chained) grow(queues, boxes, drawn, { ...waiter, why: `waits for ${what}` }, here);
    const rest = queue.only
      ? { name: queue.only, why: `waits for ${what}` }
      : { name: `${number(queue.others)} waiting`, why: `for ${what}` };
    if (queue.others > 0) boxes.push({ ...rest, depth: here.length, above: row });
  }
}

const left = (box) => box.depth * INDENT;
const top = (row) => row * (HEIGHT + GAP);

function drawTree(boxes) {
  const width = Math.max(...boxes.map(left)) + WIDTH + 2;
  const height = top(boxes.length) - GAP + 2;
  const lines = boxes.flatMap((box, row) => {
    if (box.above === undefined) return [];
    const [x, y] = [left(box) - INDENT / 2, top(box.above) + HEIGHT];
    return svg('path', { d: `M${left(box)} ${top(row) + HEIGHT / 2} H${x} V${y + 1} m-3.5 4 l3.5 -4 l3.5 4` });
  });
  return svg('svg', { width, height, viewBox: `-1 -1 ${width} ${height}`, 'aria-hidden': 'true' }, ...lines, ...boxes.map(drawBox));
}

function drawBox(box, row) {
  const [x, y] = [left(box), top(row)];
  return svg('g', { class: box.cycle ? 'cycle' : 'box' },
    svg('title', {}, `${box.name} ${box.why}`),
    svg('rect', { x, y, width: WIDTH, height: HEIGHT, rx: 4 }),
    svg('text', { x: x + 10, y: y + 17 }, short(box.name)),
    svg('text', { x: x + 10, y: y + 32, class: 'why' }, short(box.why)));
}

/** short elides the middle of a long string, because names tend to differ at the ends. */
function short(name) {
  const letters = [...name];
  if (letters.length <= LETTERS) return name;
  return `${letters.slice(0, LETTERS / 2).join('')}…${letters.slice(1 - LETTERS / 2).join('')}`;
}
