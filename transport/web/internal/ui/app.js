// The dashboard reads one stream of pages (see overview/document.go) and passes each to every section.
import { isCurrent, judge } from './age.js';
import { setTime, stopTime } from './clock.js';
import { attribute, find, text } from './dom.js';
import { showFiltered } from './filtered.js';
import { FindingList } from './findings.js';
import { authToken } from './api.js';
import { JobsPage } from './jobs.js';
import { LockView } from './lock.js';
import { askAuthToken } from './login.js';
import { LockList } from './locks.js';
import { nameProblem } from './names.js';
import { NodeList } from './nodes.js';
import { SessionList } from './sessions.js';
import { Stream } from './stream.js';
import { Totals } from './totals.js';
import { Waits } from './waits.js';

const WORDS = {
  connecting: 'Connecting',
  live: 'Live',
  old: 'Not up to date',
  silent: 'No response',
  lost: 'No connection: retrying',
  paused: 'Paused',
  refused: 'Not logged in',
};

const sections = [
  new Totals(), new NodeList(), new LockList(), new LockView(), new Waits(), new FindingList(), new SessionList(),
];
const jobs = new JobsPage();

let state = 'connecting'; // of the stream
let last = null; // the last page for this user; its field detailed is the lock that it was asked for
let requested = ''; // the lock that the stream is asked for
let refusal = ''; // why the node wants a login
let declined = false; // the user has closed the login dialog

const stream = new Stream({
  page(page) {
    setTime(page.now_ms);
    [state, last] = ['live', { ...page, detailed: requested }];
    render();
  },
  state(name, reason = '') {
    state = name;
    if (name === 'refused') {
      [last, refusal] = [null, reason];
      jobs.clear();
      if (!declined) logIn();
    }
    render();
  },
});

/** render shows the last page, as far as the state of the stream and the URL allow. */
function render() {
  if (last) judge(last, state, stream.heardAt);
  const shown = state === 'live' && !isCurrent() ? 'old' : state;
  text(find('#connection'), WORDS[shown]);
  attribute(document.body, 'data-state', shown);
  attribute(document.body, 'data-blank', last ? null : '');
  find('#to-login').hidden = authToken.given() || !(state === 'refused' || last?.may.login);
  find('#logout').hidden = !authToken.given();
  const critical = state === 'live' ? last?.findings.find((f) => f.severity === 'critical') : null;
  const problem = state === 'refused' && declined ? refusal : last?.problem || critical?.problem || '';
  text(find('#problem'), problem);
  find('#problem').hidden = problem === '';
  text(find('#leader'), last && state === 'live' ? headline(last) : '');
  if (!last) return;
  if (!isCurrent()) stopTime(last.unconfirmed ? -Infinity : stream.heardAt);
  else stopTime(Infinity);
  showFiltered(last.may);
  jobs.setState(last.may, state === 'live');
  for (const section of sections) section.show({ ...last, wanted: chosen('lock'), responds: state === 'live' });
}

function logIn() {
  askAuthToken(state === 'refused' ? refusal : '', (entered) => {
    declined = !entered;
    last = null; // it was for another user
    jobs.clear();
    state = 'connecting';
    navigate();
  });
}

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
  jobs.open(onJobs, chosen('job'), chosen('jobs'));
  requested = nameProblem(chosen('lock')) ? '' : chosen('lock');
  stream.open(requested ? `v1/overview?lock=${encodeURIComponent(requested)}` : 'v1/overview');
  render();
}

/** chosen returns the lock, the job or the prefix of jobs in the URL's fragment, or ''. */
function chosen(kind) {
  const lead = `#${kind}=`;
  try {
    return location.hash.startsWith(lead) ? decodeURIComponent(location.hash.slice(lead.length)) : '';
  } catch {
    return '';
  }
}

function headline({ cluster, nodes }) {
  if (!isCurrent()) return `Seen by ${cluster.node}`;
  return `Leader ${cluster.leader}, ${nodes.filter((node) => node.alive).length} of ${nodes.length} nodes alive`;
}

setInterval(() => state === 'live' && render(), 2000); // a countdown advances even if no page arrives
addEventListener('hashchange', navigate);
find('.skip').addEventListener('click', (event) => {
  event.preventDefault(); // the fragment names the chosen lock
  find(event.target.hash).focus();
});
find('#find').addEventListener('submit', (event) => {
  event.preventDefault();
  const typed = find('#name').value.toWellFormed();
  location.hash = `lock=${encodeURIComponent(typed.trim() || typed)}`;
});
find('#to-login').addEventListener('click', logIn);
find('#logout').addEventListener('click', () => {
  authToken.forget();
  location.reload();
});
navigate();
