// A session's connection, and when it is unhealthy: see "Reconnect" in
// test/conformance/PROTOCOL.md. Times are in milliseconds, on the session's awake clock.
'use strict';

const { now } = require('./clock.js');
const { NO_RESPONSE, RANK } = require('./dial.js');
const { Search } = require('./search.js');

/** @import { Cluster } from './cluster.js' */
/** @import { Dial } from './dial.js' */
/** @import { Holds } from './holds.js' */
/** @import { Message, Result } from './protocol.js' */

/**
 * What a connector needs from its session.
 * @typedef {object} ConnectorOwner
 * @property {number} awakeTime A clock that stops while the event loop is blocked.
 * @property {Holds} holds
 * @property {() => string} openLine Returns the first line for a connection.
 * @property {(message: Message) => void} receive
 * @property {(failure: Result) => void} rejected Every node has refused the session for good.
 */

const FIRST_TIMEOUT = { min: 250, max: 2000 };
const LONGEST_TIMEOUT = { min: 4000, max: 16_000 };
const LINGER_MAX = 500;
/** The silence before a ping, and after it. By then, a hung leader usually has a successor. */
const SILENCE = 450;
/** How long a leaderless node gets before any other is dialed. */
const ELECTION = 250;
/** How long the times stay doubled. Even an overloaded node responds promptly now and then. */
const SLOW_MEMORY = 20_000;
/** When a client of a follower looks for the leader: at a random time, or once it is busy. */
const MOVE_DELAY = { min: 10_000, max: 60_000 };
const BUSY_RESPONSES = 100;

/** Keeps a session connected to a node that can serve it. */
class Connector {
  /** Whether the current node serves the session, so that requests can be written. */
  isReady = false;
  /** Whether new dials may start. */
  needsNode = true;
  /**
   * It stays in use until the search has a better one.
   * @type {Dial | undefined}
   */
  current;

  #cluster;
  #owner;
  #search;
  #timeoutMin;
  #timeoutMax;
  /** The longest wait after which the lease still outlasts a hung node. */
  #leaseLimit;
  /** When the current node's timeout last started. */
  #since = 0;
  /** When the request that has timed out on the current connection was written. */
  #timedOutWrittenAt = 0;
  #tickedAt = 0;
  #inputAt = 0;
  /** Infinity unless a ping is unanswered. */
  #pingedAt = Infinity;
  #moveAt = Infinity;
  #responsesUntilMove = 0;

  /**
   * Starts to connect.
   * @param {Cluster} cluster
   * @param {number} ttl
   * @param {ConnectorOwner} owner
   */
  constructor(cluster, ttl, owner) {
    this.#cluster = cluster;
    this.#owner = owner;
    cluster.fleet.sessions.add(owner);
    this.#timeoutMin = clamp(ttl / 6, FIRST_TIMEOUT);
    // Opening takes two commits, which slow disks stretch. A hung node delays recovery this long.
    this.#timeoutMax = clamp(ttl / 3, LONGEST_TIMEOUT);
    this.#leaseLimit = Math.min((ttl * 2) / 5, this.#timeoutMax);
    this.#search = new Search(cluster, this, Math.min(LINGER_MAX, this.#timeoutMin / 2));
    this.#search.update();
  }

  /** Whether a node serves the session, and responds in time. */
  get isServed() {
    return this.isReady && (this.current?.rank ?? RANK.unusable) > RANK.leaderless;
  }

  /** Whether every address refuses connections. */
  get isRefused() {
    return !this.current && this.#search.attempts.isRefused;
  }

  /** Whether closing the connector would waste a node's work. */
  get hasProgress() {
    return this.current?.isUnhealthy === false || this.#search.hasHandshake;
  }

  /**
   * Sends a line, or drops it if no node is ready. The session resends after the next `opened`.
   * @param {string} line
   */
  write(line) {
    if (this.isReady) {
      this.current?.connection.write(line);
    }
  }

  /**
   * Records a response. The timeouts start over once all have been fast for a while.
   * @param {number} written When its request was written to this connection.
   * @param {boolean} isOldest Otherwise, an earlier request might need the longer timeout.
   */
  responded(written, isOldest) {
    const { current } = this;
    if (
      current &&
      (current.isUnhealthy ? written <= this.#timedOutWrittenAt : current.isUnverified)
    ) {
      this.#markHealthy(current);
    }
    this.#search.responded();
    const cluster = this.#cluster;
    if (isOldest && cluster.timeouts > 0) {
      const took = this.#owner.awakeTime - written;
      cluster.hasRecovered ||= took < this.#leaseLimit; // or every request would time out
      if (took >= Math.min(SILENCE, this.#timeoutMin / 2)) {
        cluster.slowAt = now();
      } else if (now() - cluster.slowAt >= SLOW_MEMORY) {
        cluster.timeouts = 0;
      }
    }
    this.#responsesUntilMove--;
  }

  /**
   * Does whatever is due. Call it every TICK.
   * @param {number} oldest When the oldest request without a response was written, or Infinity.
   */
  tick(oldest) {
    this.#search.tick();
    if (this.current && !this.current.isUnhealthy) {
      this.#checkDeadlines(this.current, oldest);
    }
    this.#tickedAt = this.#owner.awakeTime;
    const isDue = this.#owner.awakeTime >= this.#moveAt || this.#responsesUntilMove <= 0;
    if (isDue && this.current?.role === 'follower' && !this.#search.isActive) {
      this.#planMove(Infinity); // no endpoint might lead to the leader
      if (this.#backoffFactor === 1) {
        this.#search.seekLeader();
      }
    }
  }

  endPauses() {
    this.#search.attempts.endPauses();
  }

  describeFailures() {
    return this.#search.describeFailures();
  }

  close() {
    this.#cluster.fleet.sessions.delete(this.#owner);
    this.#search.stop();
    this.use(undefined);
    if (this.#cluster.fleet.sessions.size === 0) {
      this.#cluster.network.idle?.();
    }
  }

  /**
   * Closes the current connection, and opens the session on another, if there is one.
   * @param {Dial | undefined} dial
   */
  use(dial) {
    if (this.current) {
      this.#search.attempts.recordObstacle(this.current.address, this.current.greeting.obstacle);
      this.current.end();
    }
    this.current = dial;
    this.isReady = false;
    if (dial) {
      this.#since = this.#owner.awakeTime;
      this.#pingedAt = Infinity;
      this.#planMove(BUSY_RESPONSES);
      if (dial.rank === RANK.leaderless) {
        this.#awaitElection(dial);
      }
      dial.receive = message => this.#receive(dial, message);
      dial.connection.write(this.#owner.openLine());
    }
  }

  /** @param {Result} failure */
  rejected(failure) {
    this.#owner.rejected(failure);
  }

  /** One timeout can be a hung node, but more suggest that the cluster is slow. */
  get #backoffFactor() {
    return 2 ** Math.max(this.#cluster.timeouts - 1, 0);
  }

  /**
   * Lengthens a time for a slow cluster. The limit never shortens it.
   * @param {number} first
   * @param {number} limit
   */
  #withBackoff(first, limit, atLeast = 0) {
    return Math.max(first, clamp(first * this.#backoffFactor, { min: atLeast, max: limit }));
  }

  /** @param {Dial} dial */
  #awaitElection({ took }) {
    this.#search.awaitElection(this.#withBackoff(ELECTION, this.#leaseLimit / 2, took));
  }

  /**
   * @param {Dial} current
   * @param {number} oldest
   */
  #checkDeadlines(current, oldest) {
    const { awakeTime } = this.#owner;
    const limit = this.#cluster.hasRecovered ? this.#leaseLimit : this.#timeoutMax;
    if (current.hasInput) {
      current.hasInput = false;
      this.#inputAt = this.#tickedAt;
      this.#pingedAt = Infinity;
    }
    const since = this.isReady ? Math.max(oldest, this.#since) : this.#since;
    const timeout = this.#withBackoff(this.#timeoutMin, limit);
    // Without a leader, no other node would respond either.
    const isLate = awakeTime - since > timeout && current.role !== 'leaderless';
    // A node answers no ping while it opens the session.
    const isSilentSince = (/** @type {number} */ time) =>
      this.isReady && awakeTime - Math.max(since, time) >= this.#withBackoff(SILENCE, limit / 2);
    if (isLate || isSilentSince(this.#pingedAt)) {
      if (!isLate || (this.isReady && this.#inputAt <= since)) {
        this.#cluster.recordSilence(current.address, current.took);
      }
      current.isUnhealthy = true;
      current.isUnverified = true;
      this.#timedOutWrittenAt = oldest;
      this.#cluster.timeouts++;
      this.#cluster.slowAt = now();
      this.#cluster.hasRecovered = false;
      this.#search.failed(current.address, NO_RESPONSE);
    } else if (this.#pingedAt === Infinity && isSilentSince(this.#inputAt)) {
      this.#pingedAt = awakeTime;
      current.connection.ping();
    }
  }

  /**
   * @param {Dial} current
   * @param {Message} message
   */
  #receive(current, message) {
    switch (message.event) {
      case 'error':
        return this.#onError(current, message);
      case 'role':
        return this.#changeRole(current, message.role);
      case 'obstacle':
        current.greeting.obstacle = message.error;
        return;
      case 'members':
        Object.assign(current.greeting, { cluster: message.cluster, members: message.members });
        return this.#cluster.learn(current);
      case 'opened':
        this.#onOpened(current);
        this.#owner.receive(message);
        return this.#cluster.learn(current); // its cluster might have replaced the client's
    }
    this.#owner.receive(message);
  }

  /**
   * @param {Dial} current
   * @param {Result} error
   */
  #onError(current, error) {
    this.use(undefined);
    const failure = this.#cluster.fleet.refused(current.greeting, error);
    if (failure) {
      this.#search.failed(current.address, failure);
    }
  }

  /** @param {Dial} current */
  #onOpened(current) {
    this.#cluster.fleet.startOver();
    this.isReady = true;
    current.isForeign = false;
    if (current.isUnhealthy) {
      this.#markHealthy(current);
    }
  }

  /**
   * @param {Dial} current
   * @param {string} role
   */
  #changeRole(current, role) {
    if (current.role === 'leaderless') {
      this.#since = this.#owner.awakeTime; // or all its clients would leave as the election ends
    }
    current.greeting.role = role;
    this.#planMove(BUSY_RESPONSES);
    if (role === 'leaderless') {
      current.isUnhealthy = false;
      this.#awaitElection(current);
    }
    this.#search.update();
  }

  /** @param {Dial} current */
  #markHealthy(current) {
    current.isUnhealthy = false;
    current.isUnverified = false;
    this.#since = this.#owner.awakeTime; // later requests are as slow
    this.#cluster.clearFailure(current.address);
  }

  /** @param {number} responses After how many the client moves earlier. */
  #planMove(responses) {
    const { min, max } = MOVE_DELAY;
    this.#moveAt = this.#owner.awakeTime + min + (max - min) * Math.random();
    this.#responsesUntilMove = responses;
  }
}

/**
 * @param {number} value
 * @param {{ min: number, max: number }} range
 */
function clamp(value, { min, max }) {
  return Math.min(Math.max(value, min), max);
}

module.exports = { Connector };
