// @ts-check
// Whether the page shows the cluster's current state. That takes a node that responds, and a quorum
// that confirms the node's state. Otherwise a banner says how old the data is, and no section may
// claim that something is free, empty or well.
import { attribute, el, find, text } from './dom.js';
import { duration, number } from './format.js';

/**
 * A Page has these fields of GET /v1/overview.
 * @typedef {object} Page
 * @property {{ node: string, leader: string }} cluster
 * @property {{ id: string, address: string }[]} nodes
 * @property {{ age_ms: number | null }} [unconfirmed]
 */

/** UNKNOWN replaces whatever an empty list would say. */
export const UNKNOWN = 'Unknown: the data is not up to date.';

let current = false;
let describeAge = () => '';

export const isCurrent = () => current;

/**
 * count formats a number, but only a current page says 0.
 * @param {number} n
 */
export const count = (n) => (current || n > 0 ? number(n) : '–');

/**
 * judge decides about the last page.
 * @param {Page} page
 * @param {string} state The stream's.
 * @param {number} heardAt The time of its last message, by performance.now.
 */
export function judge(page, state, heardAt) {
  current = state === 'live' && !page.unconfirmed;
  const banner = find('#outdated');
  banner.hidden = current;
  attribute(document.body, 'data-old', current ? null : '');
  if (current) return;
  const { node, leader } = page.cluster;
  let why = leader ? `No quorum confirms what ${node} knows.` : `${node} has no leader.`;
  if (state !== 'live') why = state === 'paused' ? 'Updates were paused.' : `${node} does not respond.`;
  text(find('strong', banner), `Not up to date. ${why}`);
  describeAge = () => ageOf(page, performance.now() - heardAt);
  text(find('.age', banner), describeAge());
  showOthers(find('.others', banner), page);
}

/**
 * @param {Page} page
 * @param {number} silence Milliseconds since the page arrived.
 */
function ageOf({ unconfirmed }, silence) {
  if (!unconfirmed) return `This data is ${duration(silence)} old.`;
  if (unconfirmed.age_ms === null) return 'No quorum has confirmed its data since it started, so locks can be missing.';
  return `This data is up to ${duration(unconfirmed.age_ms + silence)} old.`;
}

/**
 * showOthers lists the other nodes. Behind a proxy, their addresses might not work as links.
 * @param {Element} line
 * @param {Page} page
 */
function showOthers(line, { nodes, cluster }) {
  const own = nodes.find((n) => n.id === cluster.node);
  const direct = own?.address.endsWith(`:${location.port}`);
  const others = nodes
    .filter((n) => n !== own)
    .flatMap(({ id, address }) => {
      const name = `${id} (${address})`;
      return [', ', direct ? el('a', { href: `${location.protocol}//${address}/ui${location.hash}` }, name) : name];
    });
  const next = /** @type {Element} */ (line.cloneNode());
  if (others.length) next.append('The cluster might be working without this node. Try ', ...others.slice(1), '.');
  if (!next.isEqualNode(line)) line.replaceChildren(...next.childNodes);
}

setInterval(() => current || text(find('#outdated .age'), describeAge()), 1000);
