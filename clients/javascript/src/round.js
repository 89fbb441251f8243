// A round dials every address, and picks the best node that responds. Times are in milliseconds,
// on the session's awake clock.
'use strict';

const { now } = require('./clock.js');
const { timers } = require('./runtime.js');

/** @import { Address, Cluster, Connect, Greeting } from './cluster.js' */
/** @import { Message, Result } from './protocol.js' */

/**
 * @typedef {object} RoundOptions
 * @property {number} timeout For each dial.
 * @property {number} linger How long to wait for a better node, or for a lookup.
 * @property {Dial} [current] A working connection. Only a leader or a better role is picked.
 * @property {(address: Address, failure: Result) => void} failed Never in an optional round.
 * @property {(picked: Dial | undefined, hasTimedOut: boolean) => void} ended
 */

/** Lower is better. A node in the first tier knows a leader. */
const TIERS = new Map([
  ['leader', 0],
  ['follower', 0],
  ['draining', 1],
  ['leaderless', 2],
]);
/** The time between dials, which spares the other nodes once the leader has responded. */
const STAGGER = 20;
/** How often a round dials an address again, and how many dials to it can be pending. */
const HEDGE_INTERVAL = 500;
const PENDING_MAX = 4;

/** @type {Result} */
const NO_RESPONSE = { status: 'retry', error: 'no response' };

/** A connection to one address, from its dial on. */
class Dial {
  /** @type {'dialing' | 'upgraded' | 'ended'} */
  state = 'dialing';
  /** @type {Greeting} */
  greeting = {};
  dialedAt;
  upgradedAt = Infinity;
  /** Whether the round had already dialed the address. */
  isHedge = false;
  /**
   * The round sets this, and then the link.
   * @type {(message: Message) => void}
   */
  receive = () => {};

  /**
   * @param {Address} address
   * @param {Connect} connect
   * @param {{ awakeTime: number }} clock
   * @param {() => void} onUpgrade
   */
  constructor(address, connect, clock, onUpgrade) {
    this.address = address;
    this.dialedAt = clock.awakeTime;
    this.connection = connect(address, {
      upgraded: greeting => {
        if (this.state === 'dialing') {
          this.state = 'upgraded';
          this.greeting = greeting;
          this.upgradedAt = clock.awakeTime;
          onUpgrade();
        }
      },
      receive: message => this.state !== 'ended' && this.receive(message),
    });
  }

  /** A missing or unknown role counts as `follower`. */
  get role() {
    const { role = '' } = this.greeting;
    return TIERS.has(role) ? role : 'follower';
  }

  get tier() {
    return TIERS.get(this.role) ?? 0;
  }

  end() {
    if (this.state !== 'ended') {
      this.state = 'ended';
      this.connection.destroy();
    }
  }
}

class Round {
  #cluster;
  #clock;
  #options;
  #connect;
  #began;
  /** @type {Dial[]} */
  #dials = [];
  /**
   * Set while the next dial has to wait.
   * @type {NodeJS.Timeout | undefined}
   */
  #stagger;
  #hasTimedOut = false;
  #hasEnded = false;

  /**
   * Starts the lookups. The first `advance` starts to dial.
   * @param {Cluster} cluster
   * @param {{ awakeTime: number }} clock
   * @param {RoundOptions} options
   */
  constructor(cluster, clock, options) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#options = options;
    this.#began = clock.awakeTime;
    this.#connect = cluster.network.startRound(() => this.advance());
  }

  /** Whether the round only looks for a better node. */
  get isOptional() {
    return this.#options.current !== undefined;
  }

  /** Does whatever is due. Call it regularly, for the deadlines. */
  advance() {
    if (this.#hasEnded) {
      return;
    }
    for (const dial of this.#inState('dialing')) {
      if (this.#clock.awakeTime - dial.dialedAt > this.#options.timeout) {
        this.#hasTimedOut = true;
        this.#fail(dial, NO_RESPONSE);
      }
    }
    if (this.#isDecided()) {
      this.#finish();
      return;
    }
    this.#dialNew();
    this.#hedge();
  }

  /** Closes the round's connections. It reports nothing after this. */
  cancel() {
    this.#hasEnded = true;
    timers.clearTimeout(this.#stagger);
    for (const dial of this.#dials) {
      dial.end();
    }
  }

  #isDecided() {
    const { awakeTime } = this.#clock;
    const { linger } = this.#options;
    const { id, network } = this.#cluster;
    const candidates = this.#candidates();
    if (candidates.some(({ upgradedAt }) => awakeTime - upgradedAt >= linger)) {
      return true;
    }
    // A client without a cluster needs every address and every response to choose one.
    const [best] = candidates;
    if (id && best?.role === 'leader' && this.#cluster.suspicion(best.address) === 0) {
      return true;
    }
    const awaitsLookup = network.isResolving && (best ? !id : awakeTime - this.#began < linger);
    const isDialing = this.#inState('dialing').some(
      ({ address, isHedge }) =>
        !isHedge && !(best?.tier === 0 && best.address.label === address.label),
    );
    return !awaitsLookup && !isDialing && this.#undialed().length === 0;
  }

  #finish() {
    const upgraded = this.#inState('upgraded');
    this.#cluster.choose(upgraded);
    // A cluster that was restored from a backup of this one has another ID, but accepts the `open`.
    // Only the node can tell, so one that names another cluster, or none, is the last resort.
    const [picked] = [...this.#candidates(), ...(this.isOptional ? [] : this.#bestFirst(upgraded))];
    this.#dials = this.#dials.filter(dial => dial !== picked);
    this.cancel();
    this.#options.ended(picked, this.#hasTimedOut);
  }

  /** Returns the upgraded connections that the round may pick, best first. */
  #candidates() {
    const members = this.#inState('upgraded').filter(dial => this.#cluster.includes(dial.greeting));
    return this.#bestFirst(members.filter(dial => this.#isImprovement(dial)));
  }

  /** @param {Dial} dial */
  #isImprovement({ role, tier }) {
    const { current } = this.#options;
    if (!current) {
      return true;
    }
    return tier < current.tier || role === 'leader';
  }

  /**
   * A deposed, partitioned leader still calls itself the leader, so suspicion outweighs that.
   * If all nodes are suspects, as after an election, each gets its turn.
   * @param {Dial[]} dials
   */
  #bestFirst(dials) {
    const time = now();
    const suspicion = (/** @type {Dial} */ dial) => this.#cluster.suspicion(dial.address, time);
    const leads = (/** @type {Dial} */ dial) => Number(dial.role === 'leader');
    return dials.sort(
      (a, b) => a.tier - b.tier || suspicion(a) - suspicion(b) || leads(b) - leads(a),
    );
  }

  /** Returns the addresses without a dial, in random order with the suspects last. */
  #undialed() {
    // Any address might be better than a leaderless node.
    const current =
      this.#options.current?.role === 'leaderless' ? undefined : this.#options.current;
    // Behind a load balancer, the address of a draining node leads to other nodes too.
    const skipped = current?.role === 'draining' ? undefined : current?.address.label;
    return this.#cluster.network
      .addresses()
      .filter(({ label, unresolved }) => !unresolved && label !== skipped)
      .filter(address => this.#dialsTo(address).length === 0)
      .filter(address => !current || this.#cluster.suspicion(address) === 0)
      .map(address => ({ address, order: this.#cluster.suspicion(address) + Math.random() }))
      .sort((a, b) => a.order - b.order)
      .map(({ address }) => address);
  }

  #dialNew() {
    for (const address of this.#undialed()) {
      if (this.#stagger || this.#dialsTo(address).length > 0) {
        continue;
      }
      this.#dial(address);
      if (this.#cluster.id) {
        this.#stagger = timers.setTimeout(() => this.#dialNext(), STAGGER).unref();
      }
    }
  }

  #dialNext() {
    timers.clearTimeout(this.#stagger);
    this.#stagger = undefined;
    this.advance();
  }

  /**
   * Waiting for a silent dial could use up the lease, although a load balancer would send the next
   * one to another node, and a node that has refused one might have restarted since.
   */
  #hedge() {
    if (this.isOptional || this.#candidates()[0]?.tier === 0) {
      return;
    }
    for (const { address } of this.#dials.filter(dial => !dial.isHedge)) {
      const dials = this.#dialsTo(address);
      const isDue = dials.every(dial => this.#clock.awakeTime - dial.dialedAt >= HEDGE_INTERVAL);
      if (isDue && dials.filter(dial => dial.state !== 'ended').length < PENDING_MAX) {
        this.#dial(address).isHedge = true;
      }
    }
  }

  /** @param {Address} address */
  #dial(address) {
    const dial = new Dial(address, this.#connect, this.#clock, () => this.advance());
    dial.receive = message => {
      if (message.event === 'error') {
        this.#fail(dial, message);
        this.#dialNext();
      } else if (message.event === 'role') {
        dial.greeting.role = message.role; // the node will not repeat it
        this.advance();
      }
    };
    this.#dials.push(dial);
    return dial;
  }

  /**
   * @param {Dial} dial
   * @param {Result} failure
   */
  #fail(dial, failure) {
    dial.end();
    if (this.isOptional) {
      return;
    }
    if (!lacksDescriptor(failure)) {
      this.#cluster.suspect(dial.address); // otherwise a hung node would be dialed first
    }
    // Once the endpoints have worked, a proxy's refusal is more likely a reload than a mistake.
    const isTemporary = failure.isFromProxy && this.#cluster.wasReached;
    this.#options.failed(dial.address, isTemporary ? { ...failure, status: 'retry' } : failure);
  }

  /** @param {Address} address */
  #dialsTo({ label }) {
    return this.#dials.filter(dial => dial.address.label === label);
  }

  /** @param {Dial['state']} state */
  #inState(state) {
    return this.#dials.filter(dial => dial.state === state);
  }
}

/**
 * Reports whether a dial has failed at the limit of open files, which says nothing about the node.
 * @param {Result} failure
 */
function lacksDescriptor(failure) {
  const code = codeOf(failure);
  return code === 'EMFILE' || code === 'ENFILE';
}

/**
 * Returns the system's error code for a failed dial, if it has one.
 * @param {Result} [failure]
 */
function codeOf(failure) {
  return /** @type {NodeJS.ErrnoException | undefined} */ (failure?.cause)?.code;
}

module.exports = { Dial, NO_RESPONSE, Round, codeOf, lacksDescriptor };
