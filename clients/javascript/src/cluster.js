// What a client knows about its cluster. Two clusters would grant the same lock, so a client stays
// with one.
'use strict';

const { now } = require('./clock.js');
const { warn } = require('./runtime.js');

/** @import { Message, Result } from './protocol.js' */

/**
 * @typedef {object} Endpoint
 * @property {string} address HOST:PORT, as it was configured.
 * @property {string} host
 * @property {number} port
 */

/**
 * One of an endpoint's IP addresses: the unit of failure and of failover.
 * @typedef {object} Address
 * @property {string} label Identifies it, also in errors.
 * @property {Endpoint} endpoint
 * @property {string} ip
 * @property {Result} [unresolved] It only stands for an endpoint without addresses, and says why.
 */

/**
 * How a client reaches its nodes: through sockets, or in memory.
 * @typedef {object} Network
 * @property {() => Address[]} addresses The last known ones.
 * @property {boolean} [isFake]
 * @property {boolean} isResolving Whether a lookup might soon change them.
 * @property {(onAnswer: () => void) => Connect} startRound Starts new lookups.
 * @property {() => Promise<void>} ownTurn Resolves in a new turn of the event loop.
 */

/** @typedef {(address: Address, handler: ConnectionHandler) => Connection} Connect */

/**
 * @typedef {object} Connection
 * @property {(line: string) => void} write Call it only after `upgraded`.
 * @property {() => void} destroy
 */

/**
 * What a node says about itself when it upgrades a connection.
 * @typedef {object} Greeting
 * @property {string} [cluster] The ID of the node's cluster, if it has one.
 * @property {string} [role]
 */

/**
 * A connection never calls its handler from within `Connect`, `write` or `destroy`.
 * @typedef {object} ConnectionHandler
 * @property {(greeting: Greeting) => void} upgraded The node is ready for `open`.
 * @property {(message: Message) => void} receive A broken connection is an `error` event too.
 */

/** How long an address is a suspect after a failure, in milliseconds. */
const SUSPICION = 10_000;

/** It outlives the client's sessions. */
class Cluster {
  /** @readonly */
  network;
  /** Every `open` names this ID, once it is known. */
  id;
  /** Whether a node has ever served this client. Until then, the endpoints might be wrong. */
  wasReached = false;
  /**
   * How long a node may take to respond, in milliseconds. Links raise it while every node is slow.
   * On a slow network, a session can end before that is enough, so the next one continues from it.
   */
  timeout = 0;

  /**
   * The local time of each suspect's last failure, by label.
   * @type {Map<string, number>}
   */
  #suspects = new Map();
  #hasWarned = false;

  /**
   * @param {Network} network
   * @param {string | undefined} id
   */
  constructor(network, id) {
    this.network = network;
    this.id = id;
  }

  /** @param {Address} address */
  suspect({ label }) {
    const time = now();
    for (const [other, failed] of this.#suspects) {
      if (time - failed >= SUSPICION) {
        this.#suspects.delete(other);
      }
    }
    this.#suspects.set(label, time);
  }

  /** @param {Address} address */
  acquit({ label }) {
    this.#suspects.delete(label);
  }

  /**
   * Returns 0 unless the address is a suspect, and more the later it has failed.
   * @param {Address} address
   * @param {number} time The local time.
   */
  suspicion({ label }, time = now()) {
    return Math.max(0, (this.#suspects.get(label) ?? -Infinity) + SUSPICION - time);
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
    const members = nodes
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
