// One lock in detail: its timeline, its holders, its queue and its recent events.
import { isCurrent, UNKNOWN } from './age.js';
import { clockTime, now, until } from './clock.js';
import { find, text } from './dom.js';
import { cutNote, duration, holder, number, plural, rate, reason, who } from './format.js';
import { MatchList } from './matches.js';
import { nameProblem, showNames } from './names.js';
import { askToRevoke } from './revoke.js';
import { REORDER_DELAY, Rows } from './rows.js';
import { Timeline } from './timeline.js';

const holderColumns = [
  { title: 'Client', header: true, value: holder, note: describeHold, bad: (h) => Boolean(h.disconnected) },
  { title: 'For', class: 'number', since: (h) => h.since_ms },
  {
    title: 'Actions',
    action: {
      label: 'Revoke…',
      class: 'danger',
      describe: (h) => `Revoke the lock held by ${who(h)}`,
      allowed: (h) => isCurrent() && h.lock.may_release,
      run: askToRevoke,
    },
  },
];

const waiterColumns = [
  { title: 'Position', class: 'number position', value: (w) => number(w.position) },
  { title: 'Client', header: true, value: who, note: describeWait, bad: (w) => Boolean(w.disconnected) },
  { title: 'For', class: 'number', since: (w) => w.since_ms },
];

const eventColumns = [
  { title: 'Ago', class: 'number', since: (e) => e.at_ms },
  { title: 'Event', value: describeEvent },
  { title: 'Client', value: who },
];

export class LockView {
  #section = find('#lock');
  #timeline = new Timeline();
  #matches = new MatchList();
  #name = '';
  #recentShown = 0; // when the recent events were last updated

  constructor() {
    const [holders, queue, recent] = this.#section.querySelectorAll('table');
    this.holders = new Rows(holders, holderColumns, 'No holders.');
    this.queue = new Rows(queue, waiterColumns, 'No waiters.');
    this.recent = new Rows(recent, eventColumns, 'No recent events.');
    find('.close', this.#section).addEventListener('click', () => {
      location.hash = '';
      find('#locks-title').focus({ preventScroll: true });
    });
  }

  show({ chosen: sent, matches: found, wanted, detailed, responds }) {
    this.#section.hidden = wanted === '';
    const arrived = detailed === wanted; // otherwise the page is about another lock
    const [chosen, matches] = arrived ? [sent, found] : [];
    this.#timeline.show(chosen);
    if (wanted === '') {
      this.#name = '';
      return;
    }
    const lock = chosen || { name: wanted, holders: [], waiters: [], recent: [] };
    const onlyPrefix = matches?.count > 0 && lock.holders.length + lock.waiters.length + lock.recent.length === 0;
    showNames(find('h2', this.#section), lock.name);
    let summary = nameProblem(wanted) || (responds ? 'Loading…' : 'Unknown: the node does not respond.');
    if (arrived) summary = isCurrent() ? 'You are not allowed to read this lock.' : UNKNOWN;
    if (chosen) summary = onlyPrefix && isCurrent() ? 'No lock with exactly this name is in use.' : facts(lock);
    text(find('.facts', this.#section), summary);
    for (const part of this.#section.querySelectorAll('.blocker ~ :not(#matches)')) part.classList.toggle('off', !chosen || onlyPrefix);
    this.#matches.show(matches);
    text(find('#holders-title'), heading(isCurrent() ? 'Held by' : 'Last known holders', lock.holders, lock.holder_count));
    text(find('#queue-title'), heading(isCurrent() ? 'Queue' : 'Last known queue', lock.waiters, lock.waiter_count));
    if (this.#name !== lock.name) {
      for (const rows of [this.holders, this.queue, this.recent]) rows.reorder();
    }
    this.#showBlocker(lock);
    this.holders.show(lock.holders.map((h) => ({ key: `${h.session} ${h.owner} ${h.token}`, ...h, lock })));
    this.queue.show(lock.waiters.map((w, i) => ({ key: `${w.session} ${w.owner} ${w.since_ms}`, position: i + 1, ...w })));
    this.#showRecent(lock);
    if (this.#name !== lock.name) {
      this.#name = lock.name;
      find('h2', this.#section).focus(); // also scrolls it into view
    }
  }

  /** showBlocker says why a lock is taken, unless its own holders are the reason. */
  #showBlocker({ name, requested }) {
    const line = find('.blocker', this.#section);
    line.hidden = !requested || !isCurrent();
    text(line, requested ? `${name} is ${requested}.` : '');
  }

  /** showRecent throttles updates, because a busy lock's history changes completely every second. */
  #showRecent({ name, recent }) {
    const at = performance.now();
    const settled = this.#name === name && recent.length > 0;
    if (settled && (this.recent.held || at - this.#recentShown < REORDER_DELAY / 2)) return;
    this.#recentShown = recent.length > 0 ? at : -Infinity;
    this.recent.show(recent.map((e) => ({ key: `${e.at_ms} ${e.kind} ${e.session} ${e.owner} ${e.token}`, ...e })));
  }
}

const heading = (title, listed, count) => (listed.length < count ? `${title} (${cutNote(listed.length, count, 'shown')})` : title);

function facts(lock) {
  if (!isCurrent()) return UNKNOWN;
  return `${kindOf(lock)}, ${plural(lock.holder_count, 'holder')}, ${number(lock.waiter_count)} waiting, ${rate(lock.grants_per_s)} grants/s`;
}

function kindOf({ kind, limit, permits_held: held, permits_free: free }) {
  if (kind !== 'semaphore') return kind === '' ? 'Free' : 'Lock';
  if (free === undefined) return `Semaphore of ${plural(limit, 'permit')}`;
  return `Semaphore: ${number(held)} of ${plural(limit, 'permit')} in use, ${number(free)} free`;
}

/** mode describes the mode of a holder or waiter, unless it is exclusive. */
function mode(w) {
  return { shared: 'shared', permits: plural(w.permits, 'permit') }[w.mode] || '';
}

function describeWait(w) {
  return [w.disconnected && 'disconnected', w.owner, mode(w)].filter(Boolean).join(', ');
}

function describeHold(h) {
  const start = h.start && `since ${clockTime(h.start.unix_ms)}${h.start.or_earlier ? ' or earlier' : ''}`;
  return [h.disconnected && 'disconnected', h.owner, start, describeEnd(h), mode(h), `token ${h.token}`].filter(Boolean).join(', ');
}

/** describeEnd omits the end of a connected session, which moves with every renewal. */
function describeEnd(h) {
  if (h.ends_ms === null || !isCurrent()) return '';
  if (h.session === '0') return until(h.ends_ms);
  return h.disconnected ? `expires in ${duration(h.ends_ms - now())}` : '';
}

function describeEvent(e) {
  const why = reason(e.reason);
  return { granted: `granted, token ${e.token}`, ended: why || 'released', left: why }[e.kind] || e.kind;
}
