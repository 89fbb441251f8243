// One lock in detail: its timeline, its holders, its queue and its recent events.
import { change } from './api.js';
import { ask } from './ask.js';
import { until } from './clock.js';
import { find, text } from './dom.js';
import { holder, number, plural, rate, reason, who } from './format.js';
import { showNames } from './names.js';
import { REORDER_DELAY, Rows } from './rows.js';
import { Timeline } from './timeline.js';

const holderColumns = [
  { title: 'Client', header: true, value: holder, note: describeHold },
  { title: 'For', class: 'number', since: (h) => h.since_ms },
  {
    title: 'Actions',
    action: {
      label: 'Revoke…',
      class: 'danger',
      describe: (h) => `Revoke the lock held by ${who(h)}`,
      allowed: (h) => h.lock.may_release,
      run: askToRevoke,
    },
  },
];

const waiterColumns = [
  { title: 'Position', class: 'number position', value: (w) => number(w.position) },
  { title: 'Client', header: true, value: who, note: describeWait },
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

  show({ chosen, wanted }) {
    this.#section.hidden = wanted === '';
    this.#timeline.show(chosen);
    if (wanted === '') {
      this.#name = '';
      return;
    }
    const lock = chosen || { name: wanted, holders: [], waiters: [], recent: [] };
    showNames(find('h2', this.#section), lock.name);
    text(find('.facts', this.#section), chosen ? facts(lock) : 'You are not allowed to read this lock.');
    for (const part of this.#section.querySelectorAll('.blocker ~ *')) part.classList.toggle('off', !chosen);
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
    line.hidden = !requested;
    text(line, requested ? `${name} is ${requested}.` : '');
  }

  /** showRecent throttles updates, because a busy lock's history changes completely every second. */
  #showRecent({ name, recent }) {
    const now = performance.now();
    if (this.#name === name && (this.recent.held || now - this.#recentShown < REORDER_DELAY / 2)) return;
    this.#recentShown = now;
    this.recent.show(recent.map((e) => ({ key: `${e.at_ms} ${e.kind} ${e.session} ${e.owner} ${e.token}`, ...e })));
  }
}

function facts(lock) {
  const kind = lock.kind === 'semaphore' ? `Semaphore of ${plural(lock.limit, 'permit')}` : { lock: 'Lock', '': 'Free' }[lock.kind];
  const shown = lock.waiters.length < lock.waiter_count ? ` (first ${number(lock.waiters.length)} shown)` : '';
  return `${kind}, ${plural(lock.holder_count, 'holder')}, ${number(lock.waiter_count)} waiting${shown}, ${rate(lock.grants_per_s)} grants/s`;
}

/** mode describes the mode of a holder or waiter, unless it is exclusive. */
function mode(w) {
  return { shared: 'shared', permits: plural(w.permits, 'permit') }[w.mode] || '';
}

function describeWait(w) {
  return [w.owner, mode(w)].filter(Boolean).join(', ');
}

function describeHold(h) {
  const ends = h.session === '0' && h.ends_ms !== null && until(h.ends_ms); // sessions are renewed instead
  return [h.owner, ends, mode(h), `token ${h.token}`].filter(Boolean).join(', ');
}

function askToRevoke({ lock, session, token, ...hold }) {
  const all = session === '0' && lock.holder_count > 1;
  const whose = all ? `all ${number(lock.holder_count)} holds` : `the hold of ${who({ session, ...hold })}`;
  ask({
    title: `Revoke ${lock.name}?`,
    explanation: `This ends ${whose}, and the next waiter gets the lock. The holder is notified, but may still be writing: `
      + 'only a resource that checks fencing tokens rejects those writes.',
    yes: 'Revoke',
    act: async () => {
      const what = session === '0' ? { token } : { session, token }; // never revoke a later holder
      const done = await change(`v1/locks/${encodeURIComponent(lock.name)}/revoke`, what);
      if (done.grants === 0) throw new Error('That hold has already ended. Nothing was revoked.');
    },
  });
}

function describeEvent(e) {
  const why = reason(e.reason);
  return { granted: `granted, token ${e.token}`, ended: why || 'released', left: why }[e.kind] || e.kind;
}
