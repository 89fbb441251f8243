// The Jobs page: the list of jobs, and the count in the navigation. Jobs change rarely and are not
// part of the stream, so the page polls for them.
import { isCurrent, UNKNOWN } from './age.js';
import { request, Refused, segment } from './api.js';
import { attribute, el, find, text } from './dom.js';
import { whenEmpty } from './filtered.js';
import { moment, number, plural, took } from './format.js';
import { link } from './names.js';
import { JobView, listHash, slotMarks, stateOf } from './job.js';
import { Rows } from './rows.js';

const POLL_INTERVAL = 5000;
const ROWS = 200;
const SLOTS = 10;
const NO_JOBS = 'No jobs. Start one with lockd run --schedule or --job.';

const ofSuccess = (show) => (j) => (j.last_success ? show(j.last_success, j) : '–');

function latestRun({ running, last_success: success, last_failure: failure }) {
  const failedLast = failure && (!success || BigInt(failure.token) > BigInt(success.token));
  return running ?? (failedLast ? failure : success);
}

const columns = [
  { title: 'Job', header: true, value: (j) => link('job', j.name) },
  { title: 'State', value: (j) => [...mark(j), stateOf(j, j.confirmed)], bad: (j) => j.needs_attention },
  { title: 'Slots', value: (j) => (j.slots ? slotMarks(j.slots.slice(-SLOTS)) : '–'), tooltip: 'The recent scheduled times, latest last' },
  { title: 'Next', class: 'word wide', value: (j) => (j.next_slot ? moment(j.next_slot) : '–') },
  { title: 'Last success', class: 'word wide', value: ofSuccess((run) => moment(run.started)) },
  { title: 'Took', class: 'number wide', value: ofSuccess((run) => took(run.took_ms)) },
  { title: 'Usually', class: 'number wide', value: ofSuccess((_, j) => took(j.usually_ms)), tooltip: 'The median of the recent successes' },
  { title: 'Host', class: 'wide', value: (j) => latestRun(j)?.host ?? '–', tooltip: 'Of the latest run' },
];

/** mark flags a job that needs attention, for readers who do not see its color. */
const mark = (j) => (j.needs_attention ? [el('b', { role: 'img', 'aria-label': 'Needs attention:' }, '!'), ' '] : []);

export class JobsPage {
  #section = find('#jobs');
  #rows = new Rows(find('table', this.#section), columns, '');
  #view = new JobView();
  #may = null; // set with the first page, before any poll returns
  #live = false;
  #current = false; // as isCurrent said last
  #shown = false;
  #chosen = '';
  #list = null; // the last responses; the field confirmed says whether their read was linearizable
  #job = null;
  #abort = null; // aborts the current poll
  #timer = 0;

  constructor() {
    find('#prefix').addEventListener('input', () => {
      if (!this.#chosen) history.replaceState(null, '', listHash());
      this.#rows.reorder();
      this.#poll();
    });
  }

  /** open says whether the page is shown, and which job is chosen or else which prefix, if any. */
  open(shown, chosen, prefix) {
    if (shown && !chosen) find('#prefix').value = prefix;
    if (chosen !== this.#chosen) this.#job = null;
    this.#shown = shown;
    this.#chosen = chosen;
    this.#view.choose(chosen);
    this.#poll();
  }

  /** setState follows the stream, which handles logins and hidden tabs. may is the page's field. */
  setState(may, live) {
    this.#may = may;
    if (live === this.#live && isCurrent() === this.#current) return;
    [this.#live, this.#current] = [live, isCurrent()];
    if (!this.#current) this.#doubt();
    this.#poll();
  }

  /** clear removes all that was loaded, because the user changes. */
  clear() {
    [this.#live, this.#list, this.#job] = [false, null, null];
    this.#poll();
    this.#view.fail('');
    this.#rows.setEmpty('');
    this.#rows.reorder();
    this.#rows.show([]);
    text(find('.facts', this.#section), '');
    showCount(0);
  }

  /** doubt stops showing the last responses as current. */
  #doubt() {
    for (const response of [this.#list, this.#job]) {
      if (response) response.confirmed = false;
    }
    this.#render();
  }

  async #poll() {
    this.#abort?.abort();
    clearTimeout(this.#timer);
    if (!this.#live) return;
    const { signal } = (this.#abort = new AbortController());
    const confirmed = this.#current;
    const get = async (path, query) => {
      const response = await request(`${path}?${new URLSearchParams({ stale: !confirmed, ...query })}`, { signal });
      return { ...await response.json(), confirmed };
    };
    await Promise.all([this.#loadList(get, signal), this.#chosen && this.#loadJob(get, signal)]);
    if (!signal.aborted) this.#timer = setTimeout(() => this.#poll(), POLL_INTERVAL);
  }

  async #loadList(get, signal) {
    const prefix = find('#prefix').value.trim();
    try {
      const all = await get('v1/jobs', { limit: this.#shown && !prefix ? ROWS : 1 });
      showCount(all.need_attention);
      if (!this.#shown) return;
      this.#list = { ...(prefix ? await get('v1/jobs', { prefix, limit: ROWS }) : all), prefix };
      text(find('.error', this.#section), '');
      this.#render();
    } catch (error) {
      if (signal.aborted) return;
      text(find('.error', this.#section), explain(error));
      this.#doubt();
    }
  }

  async #loadJob(get, signal) {
    try {
      this.#job = await get(`v1/jobs/${segment(this.#chosen)}`);
      this.#render();
    } catch (error) {
      if (signal.aborted) return;
      this.#job = null;
      const missing = this.#current ? 'No job has this name.' : UNKNOWN;
      this.#view.fail(error.status === 404 ? missing : explain(error));
    }
  }

  #render() {
    if (this.#job) this.#view.show(this.#job, this.#job.confirmed);
    if (!this.#list) return;
    const { jobs, prefix, confirmed } = this.#list;
    text(find('.facts', this.#section), facts(this.#list));
    this.#rows.setEmpty(confirmed ? whenEmpty(this.#may, prefix ? 'No job has this prefix.' : NO_JOBS) : UNKNOWN);
    this.#rows.show(jobs.map((j) => ({ key: j.name, ...j, confirmed })));
  }
}

const explain = (error) => (error instanceof Refused ? error.message : 'No response from the node: retrying.');

function showCount(n) {
  const count = find('#attention');
  count.hidden = n === 0;
  text(count, number(n));
  attribute(count.parentElement, 'aria-label', n === 0 ? null : `Jobs ${number(n)} ${need(n)}`);
}

const need = (n) => (n === 1 ? 'needs attention' : 'need attention');

function facts({ jobs, total, more, need_attention: bad, confirmed }) {
  if (total === 0) return '';
  const calm = `${plural(total, 'job')}${confirmed ? ', none needs attention' : ' last known'}`;
  const state = bad === 0 ? calm : `${number(bad)} of ${plural(total, 'job')} ${need(bad)}`;
  const cut = more ? ` ${number(jobs.length)} of ${number(total)} are listed: filter by prefix.` : '';
  return `${state}.${cut} Times are in ${new Intl.DateTimeFormat().resolvedOptions().timeZone}.`;
}
