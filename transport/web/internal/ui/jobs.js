// The Jobs page: the list of jobs, and the count in the navigation. Jobs change rarely and are not
// part of the stream, so the page polls for them.
import { request, Refused } from './api.js';
import { attribute, el, find, text } from './dom.js';
import { whenEmpty } from './filtered.js';
import { moment, number, plural, took } from './format.js';
import { link } from './names.js';
import { JobView, slotMarks, summary } from './job.js';
import { Rows } from './rows.js';

const POLL_INTERVAL = 5000;
const ROWS = 200;
const SLOTS = 10;
const NO_JOBS = 'No jobs. Start one with lockd run --schedule or --job.';

const ofSuccess = (show) => (j) => (j.last_success ? show(j.last_success, j) : '–');

const columns = [
  { title: 'Job', header: true, value: (j) => link('job', j.name) },
  { title: 'State', value: (j) => [...mark(j), summary(j)], bad: (j) => j.needs_attention },
  { title: 'Slots', value: (j) => (j.slots ? slotMarks(j.slots.slice(-SLOTS)) : '–'), tooltip: 'The recent scheduled times, latest last' },
  { title: 'Next', class: 'word wide', value: (j) => (j.next_slot ? moment(j.next_slot) : '–') },
  { title: 'Last success', class: 'word wide', value: ofSuccess((run) => moment(run.started)) },
  { title: 'Took', class: 'number wide', value: ofSuccess((run) => took(run.took_ms)) },
  { title: 'Usually', class: 'number wide', value: ofSuccess((_, j) => took(j.usually_ms)), tooltip: 'The median of the recent successes' },
  { title: 'Host', class: 'wide', value: ofSuccess((run) => run.host) },
];

/** mark flags a job that needs attention, for readers who do not see its color. */
const mark = (j) => (j.needs_attention ? [el('b', { role: 'img', 'aria-label': 'Needs attention:' }, '!'), ' '] : []);

export class JobsPage {
  #section = find('#jobs');
  #rows = new Rows(find('table', this.#section), columns, '');
  #view = new JobView();
  #may = null; // set with the first page, before any poll returns
  #live = false;
  #shown = false;
  #chosen = '';
  #abort = null; // aborts the current poll
  #timer = 0;

  constructor() {
    find('#prefix').addEventListener('input', () => {
      this.#rows.reorder();
      this.#poll();
    });
  }

  /** open says whether the page is shown, and which job is chosen, if any. */
  open(shown, chosen) {
    this.#shown = shown;
    this.#chosen = chosen;
    this.#view.choose(chosen);
    this.#poll();
  }

  /** setLive starts and stops polling with the stream, which handles logins and hidden tabs. */
  setLive(live) {
    if (live === this.#live) return;
    this.#live = live;
    this.#poll();
  }

  /** setRights says what the viewer may see. */
  setRights(may) {
    this.#may = may;
  }

  async #poll() {
    this.#abort?.abort();
    clearTimeout(this.#timer);
    if (!this.#live) return;
    const { signal } = (this.#abort = new AbortController());
    const get = async (path, query) => {
      const response = await request(`${path}?${new URLSearchParams({ stale: true, ...query })}`, { signal });
      return response.json();
    };
    const report = (to) => (error) => {
      if (!signal.aborted) to.fail(error instanceof Refused ? error.message : 'No response from the node: retrying.');
    };
    await Promise.all([
      this.#load(get).catch(report(this)),
      this.#chosen && get(`v1/jobs/${encodeURIComponent(this.#chosen)}`).then((j) => this.#view.show(j), report(this.#view)),
    ]);
    if (!signal.aborted) this.#timer = setTimeout(() => this.#poll(), POLL_INTERVAL);
  }

  async #load(get) {
    const prefix = find('#prefix').value;
    const all = await get('v1/jobs', { limit: this.#shown && !prefix ? ROWS : 1 });
    showCount(all.need_attention);
    if (!this.#shown) return;
    const list = prefix ? await get('v1/jobs', { prefix, limit: ROWS }) : all;
    text(find('.error', this.#section), '');
    text(find('.facts', this.#section), facts(list));
    this.#rows.setEmpty(whenEmpty(this.#may, prefix ? 'No job has this prefix.' : NO_JOBS));
    this.#rows.show(list.jobs.map((j) => ({ key: j.name, ...j })));
  }

  /** fail shows why the list could not be updated. */
  fail(reason) {
    text(find('.error', this.#section), reason);
  }
}

function showCount(n) {
  const count = find('#attention');
  count.hidden = n === 0;
  text(count, number(n));
  attribute(count.parentElement, 'aria-label', n === 0 ? null : `Jobs ${number(n)} ${need(n)}`);
}

const need = (n) => (n === 1 ? 'needs attention' : 'need attention');

function facts({ jobs, total, more, need_attention: bad }) {
  if (total === 0) return '';
  const state = bad === 0 ? `${plural(total, 'job')}, none needs attention` : `${number(bad)} of ${plural(total, 'job')} ${need(bad)}`;
  const cut = more ? ` Only the first ${jobs.length} are listed: filter by prefix.` : '';
  return `${state}.${cut} Times are in ${new Intl.DateTimeFormat().resolvedOptions().timeZone}.`;
}
