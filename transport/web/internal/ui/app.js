// The dashboard reads one stream of pages (see overview/document.go) and passes each to every section.
import { setTime } from './clock.js';
import { attribute, find, text } from './dom.js';
import { showFiltered } from './filtered.js';
import { FindingList } from './findings.js';
import { authToken } from './api.js';
import { JobsPage } from './jobs.js';
import { LockView } from './lock.js';
import { askAuthToken } from './login.js';
import { LockList } from './locks.js';
import { NodeList } from './nodes.js';
import { SessionList } from './sessions.js';
import { Stream } from './stream.js';
import { Totals } from './totals.js';
import { Waits } from './waits.js';

const sections = [
  new Totals(), new NodeList(), new LockList(), new LockView(), new Waits(), new FindingList(), new SessionList(),
];
const jobs = new JobsPage();

const stream = new Stream({
  page(page) {
    setTime(page.now_ms);
    text(find('#leader'), headline(page));
    const problem = page.problem || page.findings.find((f) => f.severity === 'critical')?.problem || '';
    text(find('#problem'), problem);
    find('#problem').hidden = problem === '';
    find('#to-login').hidden = !page.may.login || authToken.given();
    find('#logout').hidden = !authToken.given();
    showFiltered(page.may);
    jobs.setRights(page.may);
    for (const section of sections) section.show({ ...page, wanted: chosen('lock') });
  },
  state(name, reason = '') {
    const words = { live: 'Live', lost: 'No connection: retrying', paused: 'Paused', refused: 'Not logged in' };
    text(find('#connection'), words[name]);
    attribute(document.body, 'data-state', name);
    jobs.setLive(name === 'live');
    if (name === 'refused') askAuthToken(reason, connect);
  },
});

/** navigate shows the page that the URL names. */
function navigate() {
  const onJobs = location.hash.startsWith('#job');
  const subject = chosen('lock') || chosen('job') || (onJobs ? 'Jobs' : '');
  document.title = subject ? `${subject} – lockd` : 'lockd';
  find('#overview').hidden = onJobs;
  find('#jobs-page').hidden = !onJobs;
  attribute(find('#to-overview'), 'aria-current', onJobs ? null : 'page');
  attribute(find('#to-jobs'), 'aria-current', onJobs ? 'page' : null);
  const list = onJobs ? 'jobs' : 'locks';
  attribute(find('.skip'), 'href', `#${list}-title`);
  text(find('.skip'), `Skip to the ${list}`);
  jobs.open(onJobs, chosen('job'));
  connect();
}

/** connect opens the stream, with details of the lock that the URL names. */
function connect() {
  const name = chosen('lock');
  stream.open(name ? `v1/overview?lock=${encodeURIComponent(name)}` : 'v1/overview');
}

/** chosen returns the name of the lock or job in the URL's fragment, or ''. */
function chosen(kind) {
  const lead = `#${kind}=`;
  try {
    return location.hash.startsWith(lead) ? decodeURIComponent(location.hash.slice(lead.length)) : '';
  } catch {
    return '';
  }
}

function headline({ cluster, nodes }) {
  const alive = nodes.filter((node) => node.alive).length;
  const leads = cluster.leader ? `Leader ${cluster.leader}` : 'No leader: no locks are granted';
  return `${leads}, ${alive} of ${nodes.length} nodes alive`;
}

addEventListener('hashchange', navigate);
find('#find').addEventListener('submit', (event) => {
  event.preventDefault();
  location.hash = `lock=${encodeURIComponent(find('#name').value)}`;
});
find('#to-login').addEventListener('click', () => askAuthToken('', navigate));
find('#logout').addEventListener('click', () => {
  authToken.forget();
  location.reload();
});
navigate();
