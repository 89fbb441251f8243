// Failover between nodes. Times are in milliseconds, on the session's awake clock.
'use strict';

const { timers } = require('./runtime.js');

/** @import { Cluster, Connection, Endpoint } from './cluster.js' */
/** @import { Message, Result } from './protocol.js' */

/**
 * What a link needs from its session.
 * @typedef {object} LinkOwner
 * @property {number} awakeTime A clock that stops while the event loop is blocked.
 * @property {() => string} openLine Returns the first line for a connection.
 * @property {(message: Message) => void} receive
 * @property {(failure: Result) => void} rejected Every node has refused the session for good.
 */

/** The mean pause after every node has failed. */
const ROUND_PAUSE = 100;
const FIRST_TIMEOUT = { min: 250, max: 2000 };
const LONGEST_TIMEOUT = { min: 4000, max: 16_000 };
/** The least time between searches for the leader, which might not be among the endpoints. */
const SEARCH_INTERVAL = 10_000;

/** @type {Result} */
const NO_RESPONSE = { status: 'retry', error: 'no response' };

/** Keeps a session connected, to each node in turn. */
class Link {
  /** Whether the current node serves the session, so that requests can be written. */
  isReady = false;

  #cluster;
  #owner;
  /** @type {Connection | undefined} */
  #connection;
  /**
   * A connection that has timed out on the request from time `written`. It stays in use until the
   * next is established, because the whole network might be slow. For a follower's connection,
   * `written` is -Infinity, so that no response cancels the move to the leader.
   * @type {{ connection: Connection, endpointIndex: number, written: number } | undefined}
   */
  #slow;
  #searchAt = 0;
  /** @type {NodeJS.Timeout | undefined} */
  #redialTimer;
  /** When the current node's timeout last started. */
  #dialed = 0;
  #endpointIndex = 0;

  /** How long a node may take to respond. It grows while every node is slow. */
  #timeout;
  #timeoutMin;
  #timeoutMax;

  /**
   * The failures in the current round through all nodes.
   * @type {Result[]}
   */
  #round = [];
  /**
   * Each address's latest failure since the last response.
   * @type {Map<string, Result>}
   */
  #failures = new Map();

  /**
   * Starts to connect.
   * @param {Cluster} cluster
   * @param {number} ttl
   * @param {LinkOwner} owner
   */
  constructor(cluster, ttl, owner) {
    this.#cluster = cluster;
    this.#owner = owner;
    this.#timeoutMin = clamp(ttl / 6, FIRST_TIMEOUT);
    // Opening takes two commits, which slow disks stretch. A hung node delays recovery this long.
    this.#timeoutMax = clamp(ttl / 3, LONGEST_TIMEOUT);
    this.#timeout = this.#timeoutMin;
    this.#dial();
  }

  /**
   * Sends a line, or drops it if no node is ready. The session resends after the next `opened`.
   * @param {string} line
   */
  write(line) {
    if (this.isReady) {
      (this.#slow?.connection ?? this.#connection)?.write(line);
    }
  }

  /**
   * Records a response. Only a fast one resets the timeout, because the cluster might be slow.
   * @param {number} written When its request was written to this connection.
   */
  responded(written) {
    if (this.#slow && written <= this.#slow.written) {
      this.#dropConnection();
      this.#connection = this.#slow.connection;
      this.#endpointIndex = this.#slow.endpointIndex;
      this.#slow = undefined;
      this.#dialed = this.#owner.awakeTime; // later requests are as slow
    }
    if (this.#failures.size > 0) {
      this.#failures.clear();
      this.#round = [];
    }
    if (this.#owner.awakeTime - written < this.#timeoutMin / 2) {
      this.#timeout = this.#timeoutMin;
    }
  }

  /**
   * Moves on if the node is slow to connect or to respond.
   * @param {number} oldest When the oldest request without a response was written, or Infinity.
   */
  checkTimeout(oldest) {
    const connection = this.#connection;
    const isServing = this.isReady && !this.#slow;
    const since = isServing ? Math.max(oldest, this.#dialed) : this.#dialed;
    if (!connection || this.#owner.awakeTime - since <= this.#timeout) {
      return;
    }
    if (isServing) {
      this.#slow = { connection, endpointIndex: this.#endpointIndex, written: oldest };
      this.#connection = undefined;
    }
    this.#searchAt = this.#owner.awakeTime + SEARCH_INTERVAL; // this node might be the leader
    this.fail(NO_RESPONSE);
  }

  /** Moves from a follower to the leader, if that is among the endpoints. It never rejects. */
  async seekLeader() {
    const connection = this.#connection;
    if (this.#slow || this.#owner.awakeTime < this.#searchAt) {
      return;
    }
    this.#searchAt = this.#owner.awakeTime + SEARCH_INTERVAL;
    const { endpoints } = this.#cluster.network;
    const others = endpoints.filter((_, index) => index !== this.#endpointIndex);
    const leader = await this.#cluster.findLeader(others, this.#timeout);
    if (leader && connection && connection === this.#connection && this.isReady) {
      // A dial can take longer than a disconnected session's waiters keep their positions.
      this.#slow = { connection, endpointIndex: this.#endpointIndex, written: -Infinity };
      this.#endpointIndex = endpoints.indexOf(leader);
      this.#dial();
    }
  }

  /**
   * Disconnects from the current node, and connects to the next.
   * @param {Result} failure
   */
  fail(failure) {
    const { endpoints } = this.#cluster.network;
    this.#failures.set(endpoints[this.#endpointIndex].address, failure);
    this.#endpointIndex = (this.#endpointIndex + 1) % endpoints.length;
    this.#round.push(failure);
    this.#dropConnection();

    const isRoundComplete = this.#round.length === endpoints.length;
    const pause = isRoundComplete ? ROUND_PAUSE * (0.5 + Math.random()) : 0;
    this.#redialTimer = timers.setTimeout(() => this.#dial(), pause).unref();
    if (isRoundComplete) {
      this.#endRound();
    }
  }

  /**
   * Describes each node's latest failure.
   * @returns {{ error: string, cause: unknown }}
   */
  describeFailures() {
    const failures = [...this.#failures];
    const errors = failures.map(([address, { error }]) => `${address}: ${error?.trim()}`);
    return {
      error: errors.join('; ') || 'no response',
      cause: failures.map(([, { cause }]) => cause).find(Boolean),
    };
  }

  close() {
    this.#dropSlow();
    this.#dropConnection();
  }

  #dropSlow() {
    this.#slow?.connection.destroy();
    this.#slow = undefined;
    this.isReady = false;
  }

  #dropConnection() {
    timers.clearTimeout(this.#redialTimer);
    this.#connection?.destroy();
    this.#connection = undefined;
    this.isReady = this.#slow !== undefined;
  }

  #endRound() {
    const round = this.#round;
    this.#round = [];
    if (round.includes(NO_RESPONSE)) {
      this.#timeout = Math.min(2 * this.#timeout, this.#timeoutMax);
    }
    if (!round.some(isTemporary)) {
      // A node's reason is more useful than another server's 404.
      const { status } = round.find(failure => failure.status !== 'unsupported') ?? round[0];
      this.#owner.rejected({ status, ...this.describeFailures() });
    }
  }

  #dial() {
    const { network } = this.#cluster;
    const endpoint = network.endpoints[this.#endpointIndex];
    const connection = network.connect(endpoint, {
      upgraded: clusterId => this.#open(connection, endpoint, clusterId),
      receive: message => {
        const isSlow = connection === this.#slow?.connection;
        if (isSlow && message.event === 'error') {
          this.#dropSlow();
        } else if (isSlow || connection === this.#connection) {
          this.#owner.receive(message);
        }
      },
    });
    this.#connection = connection;
    this.#dialed = this.#owner.awakeTime;
  }

  /**
   * @param {Connection} connection
   * @param {Endpoint} endpoint
   * @param {string | undefined} clusterId
   */
  async #open(connection, endpoint, clusterId) {
    if (connection !== this.#connection) {
      return;
    }
    this.#dropSlow();
    if (this.#cluster.needsSurvey) {
      this.#dialed = Infinity; // the wait for the other nodes is not this one's fault
      await this.#cluster.survey(endpoint, clusterId);
      if (connection !== this.#connection) {
        return;
      }
      this.#dialed = this.#owner.awakeTime;
    }
    connection.write(this.#owner.openLine());
  }
}

/**
 * Reports whether a node, or the connection to it, might recover by itself.
 * @param {Result} failure
 */
function isTemporary(failure) {
  return failure.status === 'retry';
}

/**
 * @param {number} value
 * @param {{ min: number, max: number }} range
 */
function clamp(value, { min, max }) {
  return Math.min(Math.max(value, min), max);
}

module.exports = { Link };
