// When a client joins its fleet's next cluster: see "A new fleet" in
// test/conformance/PROTOCOL.md.
//
// # Safety
//
// Invariant: a client never relies on two clusters, and leaves its own only for a fleet that a
// restart of the client would join too.
//
// Assumptions:
//
//   - No session has a valid lease or a lost grant within its grace period. Enforced by
//     Holds.reliance. None gets one afterwards, because Fleet.refused ends them all.
//   - No known address leads to the old cluster. Enforced by Fleet.obstacle.
//   - A cluster that responds nowhere has ended. Left to the user: "Two clusters" in
//     docs/reference/fleet.md.
'use strict';

const { now } = require('./clock.js');
const { warn } = require('./runtime.js');

/** @import { Address, Cluster, Greeting } from './cluster.js' */
/** @import { ConnectorOwner } from './connector.js' */
/** @import { Result } from './protocol.js' */

const PENDING = 'an address has yet to respond';
/** In milliseconds. A connect that began in the client's own outage has ended by then. */
const SETTLE_TIME = 3000;

class Fleet {
  /**
   * The client's sessions, until they end.
   * @readonly
   * @type {Set<ConnectorOwner>}
   */
  sessions = new Set();
  /** How often the client has joined another cluster. */
  joins = 0;
  /** Is called each time. */
  onJoin = () => {};

  #cluster;
  #isPinned;
  /**
   * That of the client's cluster, unless it has fixed members.
   * @type {string | undefined}
   */
  #label;
  /**
   * The result of each address's last dial since a session was opened, by label.
   * @type {Map<string, Greeting>}
   */
  #found = new Map();
  /** The local time from which silence counts. */
  #settledAt = 0;
  #lastWarning = '';

  /**
   * @param {Cluster} cluster
   * @param {boolean} isPinned Whether the user has supplied a cluster ID.
   */
  constructor(cluster, isPinned) {
    this.#cluster = cluster;
    this.#isPinned = isPinned;
  }

  /**
   * Records the result of a dial. The greeting is empty if no node has responded.
   * @param {{ address: Address, greeting: Greeting }} dial
   */
  record({ address, greeting }) {
    // When an endpoint first leads to a successor, the other addresses must be dialed again. Their
    // failures might have been the client's own outage.
    if (this.#successors().length === 0) {
      this.#found.clear();
      // fault:javascript-joins-on-old-failures SETTLE_TIME -> 0
      this.#settledAt = now() + SETTLE_TIME;
    }
    this.#found.set(address.label, greeting);
    if (!greeting.cluster && now() < this.#settledAt) {
      this.#found.delete(address.label);
    }
    if (greeting.cluster && greeting.cluster === this.#cluster.id) {
      this.#label = greeting.fleet;
    }
  }

  /** Forgets the dials, because the client's cluster has responded. */
  startOver() {
    this.#found.clear();
    this.#lastWarning = '';
  }

  /**
   * Handles a node's error. If the node is in the fleet's next cluster, the client joins that, or
   * the error is temporary.
   * @param {Greeting} node
   * @param {Result} failure
   * @returns {Result | undefined} Undefined if the client has joined, which ends its sessions.
   */
  refused(node, failure) {
    if (failure.status !== 'wrong_cluster' || !this.#includes(node)) {
      return failure;
    }
    const reliances = [...this.sessions].map(({ holds }) => holds.reliance());
    // fault:javascript-joins-under-own-grants reliances.find(Boolean) -> undefined
    const why = this.#obstacle(node) ?? reliances.find(Boolean);
    if (!why) {
      this.#join(node);
      return undefined;
    }
    const error = `the fleet has a new cluster, which this client cannot join yet: ${why}`;
    if (why !== PENDING && why !== this.#lastWarning) {
      this.#lastWarning = why;
      warn(error);
    }
    return { status: 'retry', error };
  }

  /**
   * Returns why the addresses do not agree on a node's cluster. A silent one does not object,
   * because the fleet can form without it. A learned address might have passed to another service,
   * so only the client's own fleet counts there.
   * @param {Greeting} next
   */
  #obstacle(next) {
    const addresses = this.#cluster.addresses().filter(({ unresolved }) => !unresolved);
    const labels = new Set(addresses.map(({ label }) => label));
    this.#found = new Map([...this.#found].filter(([label]) => labels.has(label)));
    const isNamed = this.#successors().some(({ cluster }) => cluster === next.cluster);
    if (!isNamed || this.#cluster.members.isIncomplete || this.#found.size < labels.size) {
      return PENDING;
    }
    for (const { label, isLearned } of addresses) {
      const { cluster, fleet } = this.#found.get(label) ?? {};
      // fault:javascript-joins-beside-the-old-cluster cluster !== next.cluster -> false
      if (cluster && cluster !== next.cluster && (!isLearned || fleet === next.fleet)) {
        return `${label} belongs to cluster ${cluster}: run lockd status on each`;
      }
    }
    return undefined;
  }

  /** Returns the nodes of the fleet's other clusters that the endpoints lead to. */
  #successors() {
    const { network, id } = this.#cluster;
    const nodes = network.addresses().flatMap(({ label }) => this.#found.get(label) ?? []);
    return nodes.filter(node => this.#includes(node) && node.cluster && node.cluster !== id);
  }

  /**
   * Reports whether a node is in the client's fleet, which the client may follow.
   * @param {Greeting} node
   */
  #includes({ fleet }) {
    // fault:javascript-joins-another-fleet fleet === this.#label -> true
    return !this.#isPinned && Boolean(this.#label) && fleet === this.#label;
  }

  /** @param {Greeting} node */
  #join({ cluster: id }) {
    const cluster = this.#cluster;
    warn(`joined the fleet's new cluster ${id}, because the previous one is gone: ${cluster.id}`);
    cluster.id = id;
    this.joins++;
    cluster.members.forget();
    for (const session of [...this.sessions]) {
      session.receive({ event: 'ended', status: 'no_session', error: 'its cluster has ended' });
    }
    this.onJoin();
  }
}

module.exports = { Fleet };
