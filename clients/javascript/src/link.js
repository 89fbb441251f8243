// When a session needs a round of dials. Times are in milliseconds, on the session's awake clock.
'use strict';

const { NO_RESPONSE, Round, codeOf, lacksDescriptor } = require('./round.js');
const { timers } = require('./runtime.js');

/** @import { Address, Cluster } from './cluster.js' */
/** @import { Message, Result } from './protocol.js' */
/** @import { Dial } from './round.js' */

/**
 * What a link needs from its session.
 * @typedef {object} LinkOwner
 * @property {number} awakeTime A clock that stops while the event loop is blocked.
 * @property {() => string} openLine Returns the first line for a connection.
 * @property {(message: Message) => void} receive
 * @property {(failure: Result) => void} rejected Every node has refused the session for good.
 */

const FIRST_TIMEOUT = { min: 250, max: 2000 };
const LONGEST_TIMEOUT = { min: 4000, max: 16_000 };
const LINGER_MAX = 500;
/** By then, a silent leader usually has a successor. */
const SUCCESSION = 900;
/** How long a cluster counts as slow. It exceeds the time between two renewals. */
const SLOW_MEMORY = 15_000;
/** The mean pause after a failed round. */
const ROUND_PAUSE = 100;
/**
 * The roles from which a client looks for a better node, and the pause between such rounds. It
 * grows, because no endpoint might lead to one.
 */
const SEARCH_PAUSES = new Map([
  ['leaderless', { min: 250, max: 4000 }],
  ['draining', { min: 1000, max: 30_000 }],
  ['follower', { min: 10_000, max: 60_000 }],
]);

/** Keeps a session connected to the best node. */
class Link {
  /** Whether the current node serves the session, so that requests can be written. */
  isReady = false;

  #cluster;
  #owner;
  /**
   * It stays in use until a round has picked another.
   * @type {Dial | undefined}
   */
  #current;
  /** When the current node's timeout last started. */
  #since = 0;
  /**
   * When the request that the current node has left overdue was written.
   * @type {number | undefined}
   */
  #overdue;
  /** @type {Round | undefined} */
  #round;
  /** @type {NodeJS.Timeout | undefined} */
  #pause;
  /** The earliest time for an optional round, and how many have begun in the node's role. */
  #searchAt = 0;
  #searches = 0;
  /** The role of the latest node. */
  #role = '';
  #slowUntil = 0;

  #timeoutMin;
  #requestTimeoutMax;

  /**
   * Each address's latest failure since the last response, by label.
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
    this.#requestTimeoutMax = clamp(ttl / 3, LONGEST_TIMEOUT);
    cluster.timeout ||= this.#timeoutMin;
    this.#startRound();
  }

  /** Whether a node serves the session, and responds in time. */
  get isServed() {
    return this.isReady && this.#overdue === undefined;
  }

  /** Whether every address refuses connections, which nodes in an election do not. */
  get isRefused() {
    const latest = this.#current ? [] : this.#latestFailures();
    return latest.length > 0 && latest.every(({ failure }) => codeOf(failure) === 'ECONNREFUSED');
  }

  /**
   * Sends a line, or drops it if no node is ready. The session resends after the next `opened`.
   * @param {string} line
   */
  write(line) {
    if (this.isReady) {
      this.#current?.connection.write(line);
    }
  }

  /**
   * Records a response. Only a fast one resets the timeout, because the cluster might be slow.
   * @param {number} written When its request was written to this connection.
   */
  responded(written) {
    if (this.#current && this.#overdue !== undefined && written <= this.#overdue) {
      this.#overdue = undefined;
      this.#since = this.#owner.awakeTime; // later requests are as slow
      this.#cluster.acquit(this.#current.address);
      this.#postponeSearch(this.#current);
      this.#cancelRound();
    }
    if (this.#failures.size > 0) {
      this.#failures.clear();
    }
    const took = this.#owner.awakeTime - written;
    if (took >= SUCCESSION) {
      this.#recordSlowness();
    }
    if (took < this.#timeoutMin / 2) {
      this.#cluster.timeout = this.#timeoutMin;
    }
  }

  /**
   * Checks the deadlines, and starts a round if the node is slow or another might be better.
   * @param {number} oldest When the oldest request without a response was written, or Infinity.
   */
  tick(oldest) {
    const current = this.#current;
    const since = this.isReady ? Math.max(oldest, this.#since) : this.#since;
    const isLate =
      this.#owner.awakeTime - since > Math.min(this.#cluster.timeout, this.#requestTimeoutMax);
    if (current && isLate && this.#overdue === undefined) {
      this.#timeOut(current, oldest);
    }
    this.#round?.advance();
    this.#seekBetterNode();
    this.#seekSuccessor(since);
  }

  /**
   * Describes each address's latest failure.
   * @returns {{ error: string, cause: unknown }}
   */
  describeFailures() {
    const latest = this.#latestFailures();
    const errors = latest.flatMap(({ label, failure }) =>
      failure ? `${label}: ${failure.error?.trim()}` : [],
    );
    return {
      error: errors.join('; ') || 'no response',
      cause: latest.map(({ failure }) => failure?.cause).find(Boolean),
    };
  }

  close() {
    this.#cancelRound();
    this.#disconnect();
  }

  /**
   * @param {Dial} current
   * @param {number} oldest
   */
  #timeOut(current, oldest) {
    const { label } = current.address;
    const isRepeat = this.#failures.get(label) === NO_RESPONSE;
    if (isRepeat || this.#latestFailures().every(each => each.failure || each.label === label)) {
      this.#doubleTimeout();
    }
    if (this.isReady) {
      this.#overdue = oldest; // the connection stays, because the whole network might be slow
    } else {
      this.#disconnect();
    }
    this.#replace(current.address, NO_RESPONSE);
  }

  /**
   * @param {Dial} current
   * @param {Message} message
   */
  #receive(current, message) {
    switch (message.event) {
      case 'error':
        this.#disconnect();
        return this.#replace(current.address, message);
      case 'role':
        return this.#changeRole(current, message.role);
      default:
        return this.#owner.receive(message);
    }
  }

  /**
   * Looks for another node after the current one has failed.
   * @param {Address} address
   * @param {Result} failure
   */
  #replace(address, failure) {
    const isFirst = this.#failures.size === 0;
    this.#failures.set(address.label, failure);
    this.#cluster.suspect(address);
    if (this.#round && !this.#round.isOptional) {
      return;
    }
    if (isFirst) {
      this.#startRound();
    } else {
      this.#startRoundSoon();
    }
    this.#checkRejection();
  }

  /**
   * @param {Dial} current
   * @param {string} role
   */
  #changeRole(current, role) {
    current.greeting.role = role;
    this.#role = current.role;
    this.#searches = 0;
    // All of a node's clients learn of the change together, so they spread.
    const spread = (SEARCH_PAUSES.get(current.role)?.min ?? 0) / 10;
    const soon = this.#owner.awakeTime + spread * Math.random();
    this.#searchAt = current.role === 'draining' ? soon : Math.max(this.#searchAt, soon);
    if (current.role === 'leaderless') {
      this.#postponeSearch(current); // an election might end first
    }
    if (this.#round?.isOptional) {
      this.#cancelRound(); // it might wait for a silent address
    }
  }

  #seekBetterNode() {
    const current = this.#current;
    const canSearch = this.isReady || current?.role === 'leaderless'; // which opens nothing
    const isIdle = canSearch && !this.#round && this.#overdue === undefined;
    const isDue = this.#owner.awakeTime >= this.#searchAt;
    if (current && isIdle && isDue && SEARCH_PAUSES.has(current.role)) {
      this.#postponeSearch(current);
      this.#searches++;
      this.#startRound(current);
    }
  }

  /**
   * Looks for another leader if this one is silent. That is no reason in a slow cluster, whose
   * leader might have a second address to move to.
   * @param {number} since
   */
  #seekSuccessor(since) {
    const isDue = since >= this.#slowUntil && this.#owner.awakeTime - since >= SUCCESSION;
    if (isDue && this.isServed && this.#current?.role === 'leader') {
      this.#recordSlowness();
      this.#startRound(this.#current);
    }
  }

  #recordSlowness() {
    this.#slowUntil = this.#owner.awakeTime + SLOW_MEMORY;
  }

  /** @param {Dial} current */
  #postponeSearch({ role }) {
    const range = SEARCH_PAUSES.get(role);
    const pause = range ? clamp(range.min * 2 ** this.#searches, range) : 0;
    this.#searchAt = this.#owner.awakeTime + pause * (1 + Math.random() / 4);
  }

  /** @param {Dial} [current] Makes the round optional: its failures have no consequences. */
  #startRound(current) {
    this.#cancelRound();
    this.#round = new Round(this.#cluster, this.#owner, {
      timeout: this.#cluster.timeout,
      linger: Math.min(LINGER_MAX, this.#timeoutMin / 2),
      current,
      failed: ({ label }, failure) => {
        this.#failures.set(label, failure);
        if (this.#current && lacksDescriptor(failure)) {
          this.#disconnect(); // the overdue connection has a descriptor
          this.#startRound();
        }
      },
      ended: (picked, hasTimedOut) => {
        this.#round = undefined;
        if (picked) {
          this.#open(picked);
        } else if (!current) {
          this.#retry(hasTimedOut);
        }
      },
    });
    this.#round.advance();
  }

  /** @param {boolean} hasTimedOut */
  #retry(hasTimedOut) {
    if (hasTimedOut) {
      this.#doubleTimeout();
    }
    this.#startRoundSoon();
    this.#checkRejection();
  }

  #startRoundSoon() {
    this.#cancelRound();
    const pause = ROUND_PAUSE * (0.5 + Math.random());
    this.#pause = timers.setTimeout(() => this.#startRound(), pause).unref();
  }

  #cancelRound() {
    timers.clearTimeout(this.#pause);
    this.#round?.cancel();
    this.#round = undefined;
  }

  /** @param {Dial} picked */
  #open(picked) {
    this.#disconnect();
    this.#current = picked;
    this.#since = this.#owner.awakeTime;
    if (picked.role !== 'leaderless' || this.#role !== 'leaderless') {
      this.#searches = 0;
    }
    this.#role = picked.role;
    this.#postponeSearch(picked); // the round has just looked
    picked.receive = message => this.#receive(picked, message);
    picked.connection.write(this.#owner.openLine());
  }

  #disconnect() {
    this.#current?.end();
    this.#current = undefined;
    this.#overdue = undefined;
    this.isReady = false;
  }

  #doubleTimeout() {
    this.#cluster.timeout = Math.min(2 * this.#cluster.timeout, LONGEST_TIMEOUT.max);
  }

  /** One node's refusal is final only if no address might still serve the session. */
  #checkRejection() {
    const statuses = this.#latestFailures().map(({ failure }) => failure?.status ?? 'retry');
    if (!this.#current && !statuses.includes('retry')) {
      // A node's reason is more useful than another server's 404.
      const status = statuses.find(each => each !== 'unsupported') ?? statuses[0];
      this.#owner.rejected({ status, ...this.describeFailures() });
    }
  }

  #latestFailures() {
    return this.#cluster.network.addresses().map(({ label, unresolved }) => ({
      label,
      failure: unresolved ?? this.#failures.get(label),
    }));
  }
}

/**
 * @param {number} value
 * @param {{ min: number, max: number }} range
 */
function clamp(value, { min, max }) {
  return Math.min(Math.max(value, min), max);
}

module.exports = { Link };
