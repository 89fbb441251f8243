// What a client knows about its cluster. Two clusters would grant the same lock, so a client stays
// with one.
'use strict';

const { now } = require('./clock.js');
const { Fleet } = require('./fleet.js');
const { Members, parseMembers } = require('./members.js');
const { warn } = require('./runtime.js');

/** @import { Message, Result } from './protocol.js' */

/**
 * @typedef {object} Endpoint
 * @property {string} address HOST:PORT, as it was configured, or as a node has named it.
 * @property {string} host
 * @property {number} port
 */

/**
 * One of an endpoint's IP addresses: the unit of failure and of failover.
 * @typedef {object} Address
 * @property {string} label Identifies it, also in errors.
 * @property {Endpoint} endpoint
 * @property {string} ip
 * @property {boolean} [isLearned] It comes from a node, and no endpoint has it.
 * @property {Result} [unresolved] It only stands for an endpoint without addresses, and says why.
 */

/**
 * How a client reaches its nodes: through sockets, a bridge, or in memory.
 * @typedef {object} Network
 * @property {() => Address[]} addresses The endpoints' last known ones.
 * @property {boolean} [endpointsOnly] Whether to ignore the members that nodes name.
 * @property {boolean} [isDefault] Whether the user has named no endpoint.
 * @property {boolean} [isFake]
 * @property {string} [diagnosis] Why the store behind a bridge fails, if it does.
 * @property {string} [noValues] Why stored values cannot be read, if the backend has none.
 * @property {() => void} [idle] Called when the client's last session has ended.
 * @property {() => Promise<void>} [close] Called when the client's close has finished.
 * @property {boolean} isResolving Whether a lookup might soon change them.
 * @property {(onAnswer: () => void) => void} lookUp Starts new lookups.
 * @property {(address: Address, handler: ConnectionHandler) => Connection} connect
 * @property {() => Promise<void>} ownTurn Resolves in a new turn of the event loop.
 */

/**
 * A dial is `connecting` once it has its credentials, and a `handshake` once TCP is established.
 * @typedef {'connecting' | 'handshake'} Stage
 */

/**
 * @typedef {object} Connection
 * @property {(line: string) => void} write Call it only after `upgraded`.
 * @property {() => void} ping Makes the node send something.
 * @property {() => void} destroy
 */

/**
 * What a node says about itself when it upgrades a connection.
 * @typedef {object} Greeting
 * @property {string} [cluster] The ID of the node's cluster, if it has one.
 * @property {string} [fleet] The label of that cluster's fleet, unless it has fixed members.
 * @property {string} [role]
 * @property {string} [obstacle] Why nothing is granted through the node, in its own words.
 * @property {string} [bridge] The proof that it is the client's own bridge.
 * @property {unknown} [members] That cluster's addresses, not yet validated.
 */

/**
 * A connection never calls its handler from within `connect` or its own methods.
 * @typedef {object} ConnectionHandler
 * @property {(stage: Stage) => void} [reached]
 * @property {() => void} [input] Bytes have arrived after the upgrade.
 * @property {(greeting: Greeting) => void} upgraded The node is ready for `open`.
 * @property {(message: Message) => void} receive A broken connection is an `error` event too.
 */

/** How long an address counts as failed, in milliseconds. */
const FAILURE_MEMORY = 10_000;
/** In milliseconds. An address can be a load balancer, so another dial might get past a hung node. */
const HANDSHAKE_TIMEOUT = { afterSilence: 500, onlyDial: 2000, max: 16_000 };
const HANDSHAKE_GROWTH = 1.5;
const SPARE = 'the node is a spare, which has no log: add a member to the endpoints';

/** It outlives the client's sessions. */
class Cluster {
  /** @readonly */
  network;
  /** @readonly */
  members;
  /** @readonly */
  fleet;
  /** Every `open` names this ID, once it is known. */
  id;
  /** Whether a node has ever served this client. Until then, the endpoints might be wrong. */
  wasReached = false;
  /**
   * How many connections have timed out since the cluster was last fast. On a slow network, a
   * session can end before its timeouts are long enough, so the next one continues from them.
   */
  timeouts = 0;
  /** The local time of the last timeout or slow response. */
  slowAt = 0;
  /** Whether responses arrive in time again, so that `timeouts` is only a memory. */
  hasRecovered = true;

  /**
   * The local time of each failed address's last failure, by label.
   * @type {Map<string, number>}
   */
  #failedAt = new Map();
  /**
   * The addresses that might be hung, by label: the first timeout for a handshake, if it is not the
   * usual one, and how many have timed out since.
   * @type {Map<string, { first?: number, timeouts: number }>}
   */
  #hung = new Map();
  #hasWarned = false;

  /**
   * @param {Network} network
   * @param {string | undefined} id
   */
  constructor(network, id) {
    this.network = network;
    this.members = new Members(network);
    this.fleet = new Fleet(this, Boolean(id));
    this.id = id;
  }

  /** Returns the endpoints' addresses, and then the learned ones. */
  addresses() {
    return [...this.network.addresses(), ...this.members.learned()];
  }

  /**
   * Remembers the members that a node has named, if it is in this cluster.
   * @param {{ address: Address, greeting: Greeting, role: string }} node
   */
  learn({ address, greeting, role }) {
    this.fleet.record({ address, greeting });
    // fault:javascript-learns-from-any-cluster greeting.cluster === this.id -> true
    if (this.id && greeting.cluster === this.id) {
      this.members.learn(greeting.members, role === 'leader' || role === 'follower');
    }
  }

  /**
   * Returns why a connection is of no use, even as a last resort. Only an endpoint can lead to
   * another cluster, even one that was restored from this one.
   * @param {{ address: Address, greeting: Greeting }} node
   * @returns {Result | undefined}
   */
  whyUseless({ address, greeting }) {
    if (!this.includes(greeting)) {
      const error = "the node is not in the client's cluster";
      // fault:javascript-uses-a-foreign-member address.isLearned -> false
      return address.isLearned ? { status: 'retry', error } : undefined;
    }
    if (greeting.role !== 'spare') {
      return undefined;
    }
    const [member] = parseMembers(greeting.members);
    return { status: 'retry', error: member ? `${SPARE}, such as ${member.address}` : SPARE };
  }

  /** @param {Address} address */
  recordFailure({ label }) {
    const time = now();
    for (const [other, failed] of this.#failedAt) {
      if (time - failed >= FAILURE_MEMORY) {
        this.#failedAt.delete(other);
      }
    }
    this.#failedAt.set(label, time);
    const known = this.addresses().map(address => address.label);
    this.#hung = new Map([...this.#hung].filter(([other]) => known.includes(other)));
  }

  /** @param {Address} address */
  clearFailure({ label }) {
    this.#failedAt.delete(label);
    this.#hung.delete(label);
  }

  /**
   * Records that a connection has gone silent.
   * @param {Address} address
   * @param {number} took How long its dial took.
   */
  recordSilence({ label }, took) {
    const first = Math.max(HANDSHAKE_TIMEOUT.afterSilence, 2 * took);
    this.#hung.set(label, { first, timeouts: 0 });
  }

  /**
   * @param {Address} address
   * @param {boolean} isOnlyDial Whether the client has no other address, or no other descriptor.
   */
  handshakeTimeout({ label }, isOnlyDial) {
    const { onlyDial, max } = HANDSHAKE_TIMEOUT;
    const { first = isOnlyDial ? onlyDial : max, timeouts = 0 } = this.#hung.get(label) ?? {};
    return Math.min(first * HANDSHAKE_GROWTH ** timeouts, max);
  }

  /** @param {Address} address */
  raiseHandshakeTimeout({ label }) {
    const { first, timeouts = 0 } = this.#hung.get(label) ?? {};
    this.#hung.set(label, { first, timeouts: timeouts + 1 });
  }

  /** @param {Address} address */
  resetHandshakeTimeout({ label }) {
    this.#hung.delete(label);
  }

  /**
   * Reports whether the address has failed recently, and has not responded since.
   * @param {Address} address
   */
  hasFailed({ label }) {
    return now() - (this.#failedAt.get(label) ?? -Infinity) < FAILURE_MEMORY;
  }

  /**
   * Reports whether a node names this cluster, or the client has none yet.
   * @param {Greeting} greeting
   */
  includes({ cluster }) {
    return !this.id || cluster === this.id;
  }

  /**
   * Chooses the cluster of the lowest address, unless the client has one. If the endpoints name
   * several clusters, all clients then choose the same one, in whatever order they list them.
   * @param {{ address: Address, greeting: Greeting }[]} nodes
   */
  choose(nodes) {
    const listed = new Set(this.network.addresses().map(({ label }) => label));
    const members = nodes
      .filter(({ address }) => listed.has(address.label))
      .map(({ address, greeting }) => ({ label: address.label, id: greeting.cluster }))
      .filter(({ id }) => id)
      .sort((a, b) => (a.label < b.label ? -1 : 1));
    this.id ??= members[0]?.id;
    if (!this.#hasWarned && members.some(({ id }) => id !== members[0].id)) {
      this.#hasWarned = true;
      const list = members.map(({ label, id }) => `${label} to ${id}`).join(', ');
      warn(
        `the endpoints belong to different clusters, which would grant the same locks: ${list}. ` +
          `Using only ${this.id}; remove the others`,
      );
    }
  }
}

module.exports = { Cluster };
