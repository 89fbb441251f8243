// Two clusters would grant the same lock, so a client stays with one.
'use strict';

const { timers, warn } = require('./runtime.js');

/** @import { Message } from './protocol.js' */

/**
 * @typedef {object} Endpoint
 * @property {string} address HOST:PORT, as it was configured.
 * @property {string} host
 * @property {number} port
 */

/**
 * How a client reaches its nodes: through sockets, or in memory.
 * @typedef {object} Network
 * @property {Endpoint[]} endpoints
 * @property {(endpoint: Endpoint, handler: ConnectionHandler) => Connection} connect
 */

/**
 * @typedef {object} Connection
 * @property {(line: string) => void} write Call it only after `upgraded`.
 * @property {() => void} destroy
 */

/**
 * A connection never calls its handler from within `connect`, `write` or `destroy`.
 * @typedef {object} ConnectionHandler
 * @property {(cluster: string | undefined, leads?: boolean) => void} upgraded The node is ready
 *   for `open`.
 * @property {(message: Message) => void} receive A broken connection is an `error` event too.
 */

/** How long a new client waits for its other endpoints to name their cluster, in ms. */
const SURVEY_TIMEOUT = 500;

/** What a client knows about its cluster. It outlives the client's sessions. */
class Cluster {
  /** @readonly */
  network;
  /** Every `open` names this ID, once it is known. */
  id;
  /** Whether a node has ever served this client. Until then, the endpoints might be wrong. */
  wasReached = false;

  /**
   * @param {Network} network
   * @param {string | undefined} id
   */
  constructor(network, id) {
    this.network = network;
    this.id = id;
  }

  /** Whether `survey` must precede the next `open`. */
  get needsSurvey() {
    return !this.id && this.network.endpoints.length > 1;
  }

  /**
   * Chooses the cluster of the lowest endpoint that responds. If the endpoints name several
   * clusters, all clients then choose the same one, in whatever order they list them.
   * @param {Endpoint} reached An endpoint that has already responded.
   * @param {string | undefined} reachedId The cluster that it named.
   */
  async survey(reached, reachedId) {
    const endpoints = [...this.network.endpoints].sort((a, b) => (a.address < b.address ? -1 : 1));
    const responses = await Promise.all(
      endpoints.map(async endpoint => ({
        address: endpoint.address,
        id: endpoint === reached ? reachedId : (await this.#ask(endpoint, SURVEY_TIMEOUT)).id,
      })),
    );
    const members = responses.filter(({ id }) => id);
    if (members.some(({ id }) => id !== members[0].id)) {
      const list = members.map(({ address, id }) => `${address} to ${id}`).join(', ');
      warn(
        `the endpoints belong to different clusters, which would grant the same locks: ${list}. ` +
          'Using only the first; remove the others',
      );
    }
    this.id ??= members[0]?.id;
  }

  /**
   * Returns the endpoint of this cluster's leader, if it is among the candidates.
   * @param {Endpoint[]} candidates
   * @param {number} timeout For each of them, in ms.
   */
  async findLeader(candidates, timeout) {
    for (const endpoint of candidates) {
      const { id, leads } = await this.#ask(endpoint, timeout);
      if (leads && id === this.id) {
        return endpoint;
      }
    }
    return undefined;
  }

  /**
   * @param {Endpoint} endpoint
   * @param {number} timeout
   * @returns {Promise<{ id?: string, leads?: boolean }>} Empty unless the node responds in time.
   */
  #ask(endpoint, timeout) {
    return new Promise(resolve => {
      /** @type {(id?: string, leads?: boolean) => void} */
      const finish = (id, leads) => {
        timers.clearTimeout(timer);
        connection.destroy();
        resolve({ id, leads });
      };
      const timer = timers.setTimeout(() => finish(), timeout).unref();
      const connection = this.network.connect(endpoint, {
        upgraded: finish,
        receive: () => finish(),
      });
    });
  }
}

module.exports = { Cluster };
