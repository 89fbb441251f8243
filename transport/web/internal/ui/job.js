// One job in detail: its runs, and the output of its failures.
import { UNKNOWN } from './age.js';
import { el, find, text } from './dom.js';
import { moment, printable, took } from './format.js';
import { lockLinks } from './locks.js';
import { Rows } from './rows.js';

const columns = [
  { title: 'Started', header: true, class: 'word', value: (r) => moment(r.started) },
  {
    title: 'Result',
    value: (r) => r.outcome,
    note: (r) => (r.slot ? `for ${moment(r.slot)}` : ''),
    bad: (r) => !['ok', 'repeated', 'running', 'stopped'].includes(r.result),
  },
  { title: 'Took', class: 'number', value: (r) => took(r.took_ms) },
  { title: 'Host', value: (r) => r.host },
  { title: 'By', class: 'wide', value: (r) => (r.who || '–') + (r.manual ? ' (at a terminal)' : ''), note: (r) => r.why ?? '' },
  { title: 'Token', class: 'wide', value: (r) => (r.token === '0' ? '–' : r.token), tooltip: 'LOCKD_TOKEN in the run' },
];

/** listHash returns the fragment of the list, with its prefix. */
export function listHash() {
  const prefix = find('#prefix').value.toWellFormed();
  return prefix ? `#jobs=${encodeURIComponent(prefix)}` : '#jobs';
}

export class JobView {
  #section = find('#job');
  #details = find('.details', this.#section);
  #runs = new Rows(find('table', this.#section), columns, 'No runs.');
  #name = '';

  constructor() {
    find('.close', this.#section).addEventListener('click', () => {
      location.hash = listHash();
      find('#jobs-title').focus({ preventScroll: true });
    });
  }

  /** choose opens the view for a job whose data follows, or closes it if name is ''. */
  choose(name) {
    if (name === this.#name) return;
    this.#name = name;
    this.#section.hidden = name === '';
    this.fail('');
    this.#runs.reorder();
    text(find('h2', this.#section), name);
    find('h2', this.#section).focus(); // also scrolls it into view
  }

  /** fail shows a reason instead of the job. */
  fail(reason) {
    text(find('.error', this.#section), reason);
    this.#details.hidden = true;
  }

  /** show displays a job. current says whether a quorum has confirmed it. */
  show(job, current) {
    const runs = job.runs ?? [];
    text(find('.error', this.#section), '');
    this.#details.hidden = false;
    const state = find('.state', this.#section);
    text(state, stateOf(job, current));
    state.classList.toggle('bad', job.needs_attention);
    this.#runs.setEmpty(current ? 'No runs.' : UNKNOWN);
    update(find('.facts', this.#section), facts(job));
    this.#runs.show(runs.map((r) => ({ key: `${r.started} ${r.token}`, ...r })));
    update(find('.outputs', this.#section), outputs(job, runs));
  }
}

/** update replaces a node's children only if they differ, which preserves the selection. */
function update(node, children) {
  const next = node.cloneNode();
  next.append(...children);
  if (!next.isEqualNode(node)) node.replaceChildren(...next.childNodes);
}

/** stateOf is summary, except that an old state can raise an alarm, but cannot say that all is well. */
export function stateOf(job, current) {
  if (current) return summary(job);
  return job.needs_attention ? `last known: ${summary(job)}` : 'unknown';
}

/** summary returns the node's summary of a job, with the end of its pause in the reader's zone. */
export function summary({ summary: line, pause }) {
  const lead = `paused by ${pause?.who} until `;
  const at = pause?.until ? line.indexOf(lead) : -1;
  if (at < 0) return line;
  return line.slice(0, at) + lead + line.slice(at + lead.length).replace(/^.*?\d\d:\d\d/, moment(pause.until));
}

const symbols = { ok: '✓', failed: '✕', missed: '!', running: '▸', due: '·', skipped: '–' };

/** slotMarks returns a row with a mark for each slot. They differ in shape as well as in color. */
export function slotMarks(slots) {
  const marks = slots.map(({ at, state }) => el('span', { class: `slot-${state}`, title: `${moment(at)}: ${state}` }, symbols[state] ?? '?'));
  const label = `Slots, latest last: ${slots.map((slot) => slot.state).join(', ')}`;
  return el('span', { class: 'slots', role: 'img', 'aria-label': label }, ...marks);
}

function facts(job) {
  const parts = [];
  if (job.slots) parts.push(slotMarks(job.slots), ' ');
  if (job.next_slot) parts.push('Schedule: ', el('code', {}, job.schedule), ` in ${job.tz}. Next: ${moment(job.next_slot)}. `);
  if (job.deadline) parts.push(`${job.late ? 'Late since' : 'Late without a success by'} ${moment(job.deadline)}. `);
  for (const r of job.refusals ?? []) parts.push(`Ticks refused: ${r.count}, the last ${moment(r.at)} on ${r.host}: ${printable(r.cause)}. `);
  if (job.tz_problem) parts.push(`Zone databases differ: ${printable(job.tz_problem)}. `);
  if (!job.judged) parts.push('Not a job: its runs raise no alarm. ');
  if (job.lock) parts.push('Lock: ', ...lockLinks([job.lock]));
  return parts;
}

function outputs(job, runs) {
  const kept = runs.filter((r) => r.output).flatMap((r) => [
    el('h3', {}, `End of the output of ${moment(r.started)} on ${r.host} (${r.outcome})`),
    el('pre', {}, printable(r.output)),
  ]);
  if (job.state === 'failed' && job.last_failure?.result === 'failed' && !job.last_failure.output) {
    kept.unshift(el('p', { class: 'hint' }, 'No output was kept of the last failure. To keep it, use lockd run --keep-output.'));
  }
  return kept;
}
