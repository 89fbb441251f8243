// The dashboard reads one stream of pages (see overview/document.go) and passes each to every section.
import { setTime } from './clock.js';
import { attribute, el, find, text } from './dom.js';
import { FindingList } from './findings.js';
import { number, rate } from './format.js';
import { token } from './api.js';
import { LockView } from './lock.js';
import { askToken } from './login.js';
import { LockList } from './locks.js';
import { NodeList } from './nodes.js';
import { SessionList } from './sessions.js';
import { Stream } from './stream.js';
import { Waits } from './waits.js';

const sections = [totals(), new NodeList(), new LockList(), new LockView(), new Waits(), new FindingList(), new SessionList()];

const stream = new Stream({
  page(page) {
    setTime(page.now_ms);
    text(find('#leader'), headline(page));
    const problem = page.problem || page.findings.find((f) => f.severity === 'critical')?.problem || '';
    text(find('#problem'), problem);
    find('#problem').hidden = problem === '';
    find('#logout').hidden = !token.given();
    for (const section of sections) section.show({ ...page, wanted: chosen() });
  },
  state(name, reason = '') {
    const words = { live: 'Live', lost: 'No connection: retrying', paused: 'Paused', refused: 'Not logged in' };
    text(find('#connection'), words[name]);
    attribute(document.body, 'data-state', name);
    if (name === 'refused') askToken(reason, connect);
  },
});

/** connect opens the stream, with details of the lock that the URL names. */
function connect() {
  const name = chosen();
  document.title = name ? `${name} – lockd` : 'lockd';
  stream.open(name ? `v1/overview?lock=${encodeURIComponent(name)}` : 'v1/overview');
}

/** chosen returns the lock name in the URL's fragment. */
function chosen() {
  try {
    return decodeURIComponent(location.hash.replace(/^#lock=/, '').replace(/^#.*/, ''));
  } catch {
    return '';
  }
}

function headline({ cluster, nodes }) {
  const alive = nodes.filter((node) => node.alive).length;
  const leads = cluster.leader ? `Leader ${cluster.leader}` : 'No leader: no locks are granted';
  return `${leads}, ${alive} of ${nodes.length} nodes alive`;
}

function totals() {
  const list = find('#totals dl');
  const values = ['Grants/s', 'Held', 'Waiting', 'Sessions'].map((title) => {
    const value = el('dd');
    list.append(el('div', {}, el('dt', {}, title), value));
    return value;
  });
  return {
    show({ totals: t }) {
      [rate(t.grants_per_s), number(t.held), number(t.waiting), number(t.sessions)].forEach((n, i) => text(values[i], n));
    },
  };
}

addEventListener('hashchange', connect);
find('#find').addEventListener('submit', (event) => {
  event.preventDefault();
  location.hash = `lock=${encodeURIComponent(find('#name').value)}`;
});
find('#logout').addEventListener('click', () => {
  token.forget();
  location.reload();
});
connect();
