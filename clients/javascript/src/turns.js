// Whose turn it is in a search: see "Dial" in test/conformance/PROTOCOL.md.
'use strict';

/** @import { Address, Cluster } from './cluster.js' */
/** @import { Dial } from './dial.js' */

/** The time from one dial to the next, with no, one and several handshakes in progress. */
const STAGGERS = [50, 250, 1500];

/**
 * Orders addresses by their latest dial. At first, the failed ones come last, and the members come
 * first, because a name can list many spares.
 * @param {Address[]} addresses
 * @param {Cluster} cluster
 * @param {Map<string, Dial>} latest Each address's latest dial, by label.
 * @param {Dial | undefined} current
 */
function inTurn(addresses, cluster, latest, current) {
  const own = current?.address.label;
  const members = cluster.members.among(addresses);
  return addresses
    .filter(({ unresolved }) => !unresolved)
    .map(address => ({
      address,
      dialed: latest.get(address.label)?.since ?? -1,
      isOwn: Number(address.label === own),
      hasFailed: Number(cluster.hasFailed(address)),
      tiebreak: Math.random() + (members.has(address) ? 0 : 1),
    }))
    .sort(
      (a, b) =>
        a.dialed - b.dialed ||
        a.isOwn - b.isOwn ||
        a.hasFailed - b.hasFailed ||
        a.tiebreak - b.tiebreak,
    );
}

/**
 * Returns the dials that an address waits for. A learned address might lead to any program, so its
 * dial delays no endpoint.
 * @param {Address} address
 * @param {Map<string, Dial>} dials Those in progress.
 */
function dialsAhead({ isLearned }, dials) {
  return [...dials.values()].filter(dial => isLearned || !dial.address.isLearned);
}

/** @param {Dial[]} dials */
function countHandshakes(dials) {
  return dials.filter(({ state }) => state === 'handshake').length;
}

/**
 * Reports whether the next dial has waited long enough for those ahead of it.
 * @param {Dial[]} ahead
 * @param {Dial | undefined} previous The latest dial of the same address.
 * @param {number} time In milliseconds, on the search's clock.
 */
function isStaggered(ahead, previous, time) {
  const stagger = STAGGERS[Math.min(countHandshakes(ahead), STAGGERS.length - 1)];
  const dials = previous && ahead.length > 0 ? [...ahead, previous] : ahead;
  return dials.every(({ state, since }) => state !== 'preparing' && time - since > stagger);
}

module.exports = { countHandshakes, dialsAhead, inTurn, isStaggered };
