// One connection, from its dial on, and how good it is.
'use strict';

/** @import { Address, Greeting, Network, Stage } from './cluster.js' */
/** @import { Message, Result } from './protocol.js' */

/** From worst to best. The last three can serve. */
const RANK = {
  unusable: 0, // missing, unhealthy, or of another cluster
  leaderless: 1,
  draining: 2,
  unverified: 3,
  follower: 4,
  leader: 5,
};
const ROLES = /** @type {const} */ (['leader', 'follower', 'draining', 'leaderless', 'spare']);

/** @type {Result} */
const NO_RESPONSE = { status: 'retry', error: 'no response' };

class Dial {
  /** @type {'preparing' | Stage | 'upgraded' | 'ended'} */
  state = 'preparing';
  /** @type {Greeting} */
  greeting = {};
  /** When the state began, in milliseconds on the search's clock. */
  since;
  /** How long the dial took, once it is upgraded. */
  took = 0;
  /** Whether any bytes have arrived since the connector last cleared this. */
  hasInput = false;
  /** Whether the search had already dialed the address, or was connected to it. */
  isRepeat = false;
  /** Whether a request or a ping has timed out, and still has no response. */
  isUnhealthy = false;
  /** Whether the node names another cluster, or none, and has not accepted the session. */
  isForeign = false;
  /** Whether the address has failed recently, and has not responded to a request since. */
  isUnverified = false;
  /**
   * The search sets this, and then the connector.
   * @type {(message: Message) => void}
   */
  receive = () => {};

  /**
   * @param {Address} address
   * @param {Network} network
   * @param {() => number} clock
   * @param {() => void} onProgress Called after each change of the state, except its end.
   */
  constructor(address, network, clock, onProgress) {
    const began = clock();
    const enter = (/** @type {Dial['state']} */ state) => {
      if (this.state !== 'ended') {
        this.state = state;
        this.since = clock();
        onProgress();
      }
    };
    this.address = address;
    this.since = began;
    this.connection = network.connect(address, {
      reached: enter,
      upgraded: greeting => {
        this.greeting = greeting;
        this.took = clock() - began;
        enter('upgraded');
      },
      input: () => {
        this.hasInput = true;
      },
      receive: message => this.state !== 'ended' && this.receive(message),
    });
  }

  /** A missing or unknown role counts as `follower`. */
  get role() {
    return ROLES.find(role => role === this.greeting.role) ?? 'follower';
  }

  /** A deposed, partitioned leader still calls itself the leader, so a failure outweighs that. */
  get rank() {
    if (this.isUnhealthy || this.isForeign) {
      return RANK.unusable;
    }
    const rank = RANK[this.role === 'spare' ? 'leaderless' : this.role];
    return this.isUnverified ? Math.min(rank, RANK.unverified) : rank;
  }

  end() {
    if (this.state !== 'ended') {
      this.state = 'ended';
      this.connection.destroy();
    }
  }
}

module.exports = { Dial, NO_RESPONSE, RANK };
