// Finds a better connection than the current one: see "Dial" in test/conformance/PROTOCOL.md.
// It has at most one dial per address, and waits for it, because a client that replaced a slow
// handshake would make every other one slower. Times are in milliseconds.
'use strict';

const { Attempts, lacksDescriptor } = require('./attempts.js');
const { TICK } = require('./clock.js');
const { Dial, NO_RESPONSE, RANK } = require('./dial.js');
const { countHandshakes, dialsAhead, inTurn, isStaggered } = require('./turns.js');

/** @import { Address, Cluster } from './cluster.js' */
/** @import { Result } from './protocol.js' */

/**
 * What a search needs from its connector.
 * @typedef {object} SearchOwner
 * @property {Dial | undefined} current
 * @property {boolean} needsNode Without that, no dial starts.
 * @property {(dial: Dial | undefined) => void} use Replaces the current connection.
 * @property {(failure: Result) => void} rejected Every node has refused the session for good.
 */

const CONNECT_TIMEOUT = 2000;
/** How long a connection is unhealthy before a node of another cluster ID can replace it. */
const LAST_RESORT = 2000;

/** @type {Result} */
const NO_CONNECTION = { ...NO_RESPONSE };

class Search {
  /** @readonly */
  attempts;

  #cluster;
  #connector;
  #linger;
  /** @type {'nothing' | 'node' | 'leader'} */
  #goal = 'nothing';
  /** It counts ticks. Sockets are polled between two, so a busy process causes no extra dial. */
  #time = 0;
  #began = 0;
  #failedAt = 0;
  /**
   * The dials in progress, by label.
   * @type {Map<string, Dial>}
   */
  #dials = new Map();
  /**
   * Each address's latest dial for this goal.
   * @type {Map<string, Dial>}
   */
  #latest = new Map();
  /**
   * A TCP connect keeps the process alive, even without a ref. So unreachable addresses wait until
   * none is pending: overlapping ones would keep it alive forever.
   */
  #awaitsGap = false;

  /**
   * @param {Cluster} cluster
   * @param {SearchOwner} connector
   * @param {number} linger How long to wait for the other addresses, or for a lookup.
   */
  constructor(cluster, connector, linger) {
    this.#cluster = cluster;
    this.#connector = connector;
    this.#linger = linger;
    this.attempts = new Attempts(cluster);
  }

  get isActive() {
    return this.#goal !== 'nothing';
  }

  get hasHandshake() {
    return this.#inState('handshake').length + this.#inState('upgraded').length > 0;
  }

  describeFailures() {
    const dials = this.#goal === 'node' ? [...this.#dials.values()] : [];
    return this.attempts.describe(dials, this.#connector.current);
  }

  /** Starts or continues the search. Call it after each change of the connection's rank. */
  update() {
    this.#consider();
    if (!this.#canServe) {
      this.#aimAt('node');
    }
    const isWanted = this.#goal === 'leader' ? this.#rank < RANK.leader : !this.#canServe;
    if (isWanted && this.#connector.needsNode) {
      this.#dialNext();
    }
  }

  /** Records a response. A role alone ends no search: a follower's leader might be dead. */
  responded() {
    if (this.isActive && this.#rank >= (this.#goal === 'leader' ? RANK.leader : RANK.unverified)) {
      this.stop();
    }
    if (this.#goal !== 'node') {
      this.attempts.reset();
    }
  }

  /** Dials each address once, except the failed ones, and moves only to a leader. */
  seekLeader() {
    this.#aimAt('leader');
    this.update();
  }

  /** @param {number} wait How long no dial starts, because an election might end first. */
  awaitElection(wait) {
    this.attempts.awaitElection(this.#time, wait);
  }

  /**
   * Records that the current connection has broken, or is unhealthy.
   * @param {Address} address
   * @param {Result} failure
   */
  failed(address, failure) {
    this.attempts.failures.set(address.label, failure);
    this.#cluster.recordFailure(address);
    this.#failedAt = this.#time;
    this.attempts.resumeAll();
    this.#lookUp();
    this.update();
    this.#checkRejection();
  }

  tick() {
    this.#time += TICK;
    if (!this.isActive) {
      return;
    }
    this.#awaitsGap &&= this.#inState('connecting').length > 0;
    this.#dials.forEach(dial => this.#checkTimeout(dial));
    for (const address of this.#canServe ? [] : this.#cluster.network.addresses()) {
      if (address.unresolved && !this.#isPaused(address)) {
        this.attempts.pause(address, this.#time);
        this.#lookUp();
      }
    }
    if (!this.#canServe && this.#connector.needsNode && this.#needsMembers) {
      this.#cluster.members.lookUp();
    }
    this.update();
  }

  /** Closes the dials, because a node spends nothing on a client that has left its queue. */
  stop() {
    this.#goal = 'nothing';
    this.#dials.forEach(dial => dial.end());
    this.#dials.clear();
    this.#latest.clear();
  }

  get #rank() {
    return this.#connector.current?.rank ?? RANK.unusable;
  }

  get #canServe() {
    return this.#rank >= RANK.unverified;
  }

  /** @param {'node' | 'leader'} goal */
  #aimAt(goal) {
    if (this.#goal !== goal) {
      this.#goal = goal;
      this.#began = this.#time;
      this.#latest = new Map(this.#dials);
      this.#lookUp();
    }
  }

  #lookUp() {
    this.#cluster.network.lookUp(() => {
      if (this.isActive) {
        this.update();
        this.#checkRejection();
      }
    });
  }

  #dialNext() {
    const candidates = this.#candidates();
    for (const address of candidates) {
      if (this.#mayDial(address) && !this.#dials.has(address.label) && !this.#isPaused(address)) {
        this.#dial(address);
      }
    }
    const isExhausted = candidates.length + this.#dials.size === 0;
    if (this.#goal === 'leader' && isExhausted && !this.#cluster.network.isResolving) {
      this.stop();
    }
  }

  /** Returns the addresses to dial, each in its turn. */
  #candidates() {
    const cluster = this.#cluster;
    const addresses = this.#needsMembers ? cluster.addresses() : cluster.network.addresses();
    return inTurn(addresses, cluster, this.#latest, this.#connector.current)
      .filter(turn => this.#goal === 'node' || (turn.dialed < 0 && !turn.isOwn && !turn.hasFailed))
      .map(({ address }) => address);
  }

  /** A learned address waits until each endpoint has had its turn, so a proxy stays in use. */
  get #needsMembers() {
    if (this.#goal === 'leader') {
      return Boolean(this.#connector.current?.address.isLearned);
    }
    const endpoints = this.#cluster.network.addresses();
    return endpoints.every(({ label, unresolved }) => unresolved || this.#latest.has(label));
  }

  /** @param {Address} address */
  #mayDial(address) {
    const ahead = dialsAhead(address, this.#dials);
    return !this.#cluster.id || isStaggered(ahead, this.#latest.get(address.label), this.#time);
  }

  /** @param {Address} address */
  #isRepeat({ label }) {
    return this.#latest.has(label) || label === this.#connector.current?.address.label;
  }

  /** @param {Address} address */
  #isPaused(address) {
    const isQueued = countHandshakes(dialsAhead(address, this.#dials)) > 1;
    return (
      (this.#awaitsGap && this.attempts.failures.get(address.label) === NO_CONNECTION) ||
      this.attempts.isPaused(address, this.#time, this.#isRepeat(address), isQueued)
    );
  }

  /** @param {Address} address */
  #dial(address) {
    const clock = () => this.#time;
    const dial = new Dial(address, this.#cluster.network, clock, () => this.#onProgress(dial));
    dial.isRepeat = this.#isRepeat(address);
    dial.receive = message => {
      if (message.event === 'role') {
        dial.greeting.role = message.role; // the node will not repeat it
      } else if (message.event === 'obstacle') {
        dial.greeting.obstacle = message.error;
      } else if (message.event === 'error') {
        this.#onError(dial, message);
      }
    };
    this.#dials.set(address.label, dial);
    this.#latest.set(address.label, dial);
  }

  /** @param {Dial} dial */
  #onProgress({ state, address, greeting }) {
    if (state === 'handshake') {
      this.attempts.connected(address);
    } else if (state === 'upgraded') {
      this.attempts.recordObstacle(address, greeting.obstacle);
      this.#cluster.resetHandshakeTimeout(address);
      this.update();
    }
  }

  /**
   * @param {Dial} dial
   * @param {Result} failure
   */
  #onError(dial, failure) {
    if (!lacksDescriptor(failure)) {
      this.#cluster.resetHandshakeTimeout(dial.address);
    } else if (this.#connector.current?.isUnhealthy) {
      dial.end();
      this.#connector.use(undefined); // which frees a descriptor
      this.#dial(dial.address);
      return;
    }
    // Once the endpoints have worked, a proxy's refusal is more likely a reload than a mistake.
    const isTemporary = failure.isFromProxy && this.#cluster.wasReached;
    this.#fail(dial, isTemporary ? { ...failure, status: 'retry' } : failure);
    this.update();
    this.#checkRejection();
  }

  /** @param {Dial} dial */
  #checkTimeout(dial) {
    const { address, state } = dial;
    const age = this.#time - dial.since;
    if (state === 'connecting' && (age > CONNECT_TIMEOUT || !this.#connector.needsNode)) {
      this.#awaitsGap = true;
      this.#fail(dial, NO_CONNECTION);
    } else if (state === 'handshake' && age > this.#handshakeTimeout(address)) {
      this.#cluster.raiseHandshakeTimeout(address);
      this.#fail(dial, NO_RESPONSE);
    }
  }

  /** @param {Address} address */
  #handshakeTimeout(address) {
    const isOnlyDial =
      [...this.attempts.failures.values()].some(lacksDescriptor) ||
      this.#cluster.network.addresses().every(one => one.unresolved || one.label === address.label);
    return this.#cluster.handshakeTimeout(address, isOnlyDial);
  }

  /**
   * @param {Dial} dial
   * @param {Result} failure
   */
  #fail(dial, failure) {
    this.#cluster.fleet.record(dial);
    this.attempts.recordObstacle(dial.address, dial.greeting.obstacle);
    if (this.#goal === 'node') {
      this.attempts.failures.set(dial.address.label, failure);
      if (lacksDescriptor(failure)) {
        this.#latest.delete(dial.address.label); // it keeps its turn, ahead of a hung node
      } else {
        this.#cluster.recordFailure(dial.address);
      }
    }
    dial.end();
    this.#dials.delete(dial.address.label);
    const isTimeout = failure === NO_CONNECTION || failure === NO_RESPONSE;
    this.attempts.pause(dial.address, this.#time, !isTimeout && !lacksDescriptor(failure));
    this.#lookUp();
  }

  /** Uses or closes the upgraded connections. */
  #consider() {
    const upgraded = this.#inState('upgraded');
    if (upgraded.length === 0 || this.#awaitsOthers(upgraded)) {
      return;
    }
    this.#cluster.choose([...this.#latest.values()]);
    for (const dial of upgraded) {
      this.#cluster.learn(dial);
      dial.isForeign = !this.#cluster.includes(dial.greeting);
      dial.isUnverified = this.#cluster.hasFailed(dial.address);
    }
    for (const dial of upgraded.sort((a, b) => b.rank - a.rank)) {
      this.#useOrClose(dial);
    }
    if (!this.#canServe && !upgraded[0].isForeign) {
      this.attempts.pauseRepeats(upgraded[0]);
    }
  }

  /**
   * A client without a cluster needs every address and every response to choose one.
   * @param {Dial[]} upgraded
   */
  #awaitsOthers(upgraded) {
    const { id, network } = this.#cluster;
    if (id || upgraded.some(({ since }) => this.#time - since >= this.#linger)) {
      return false;
    }
    const hasUndialed = this.#candidates().some(({ label }) => !this.#latest.has(label));
    return network.isResolving || hasUndialed || upgraded.length < this.#dials.size;
  }

  /** @param {Dial} dial */
  #useOrClose(dial) {
    // A cluster that was restored from a backup of this one has another ID, but accepts the `open`.
    // Only the node can tell.
    const { current } = this.#connector;
    const needsLastResort =
      !current || (current.isUnhealthy && this.#time - this.#failedAt >= LAST_RESORT);
    const failure = this.#cluster.whyUseless(dial);
    if (failure) {
      return this.#fail(dial, failure);
    }
    const isUsed = dial.isForeign ? needsLastResort : dial.rank > this.#rank;
    this.#dials.delete(dial.address.label);
    if (isUsed || dial.isForeign) {
      this.attempts.pause(dial.address, this.#time); // in case it ends without a response
    }
    if (isUsed) {
      this.#connector.use(dial);
      return;
    }
    dial.end();
    if (!this.#canServe) {
      this.#lookUp();
    }
  }

  #checkRejection() {
    const awaitsLookup =
      this.#cluster.network.isResolving && this.#time - this.#began < this.#linger;
    const rejection = !this.#connector.current && !awaitsLookup && this.attempts.rejection();
    if (rejection) {
      this.#connector.rejected(rejection);
    }
  }

  /** @param {Dial['state']} state */
  #inState(state) {
    return [...this.#dials.values()].filter(dial => dial.state === state);
  }
}

module.exports = { Search };
