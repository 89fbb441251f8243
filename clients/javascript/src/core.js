'use strict';

const { Cluster } = require('./cluster.js');
const { Declarations } = require('./declarations.js');
const { ClosedError } = require('./errors.js');
const { Grant } = require('./grant.js');
const { Reports } = require('./reports.js');
const { errorOf } = require('./results.js');
const { Session } = require('./session.js');
const { SlotOwners } = require('./slot-owners.js');

/** @import { Network } from './cluster.js' */
/** @import { LockState } from './protocol.js' */
/** @import { Settings } from './settings.js' */

/** The key of an internal client option: the Network to use instead of sockets. */
const kNetwork = Symbol('network');

const CLOSED = 'the client was closed';

/** The part of a client that its locks share: one session after another. */
class Core {
  /** @readonly */
  settings;
  /** @readonly */
  reports = new Reports(() => new Session(this.settings, this.#cluster));
  /** @readonly */
  declarations = new Declarations(
    () => new Session(this.settings, this.#cluster, { isBackground: true }),
  );
  /** @readonly */
  slotOwners = new SlotOwners();

  #cluster;
  /** @type {Session | undefined} */
  #session;
  #isClosed = false;
  /** @type {Promise<void> | undefined} */
  #closing;

  /**
   * @param {Settings} settings
   * @param {Network} network
   */
  constructor(settings, network) {
    this.settings = settings;
    this.#cluster = new Cluster(network, settings.cluster);
  }

  get isClosed() {
    return this.#isClosed;
  }

  /**
   * Returns the current session, which is a new one if the last has ended.
   * @param {readonly Grant[]} within A running job's grant among them outlasts `close`.
   */
  session(within = []) {
    const last = this.#session;
    if (this.#isClosed && !last?.holds.hasRun(within.map(grant => Grant.idIn(last, grant)))) {
      throw new ClosedError(CLOSED);
    }
    if (!this.#session || this.#session.ended) {
      this.#session = new Session(this.settings, this.#cluster);
    }
    return this.#session;
  }

  /** Resolves once no other promise's continuation is waiting to run. */
  ownTurn() {
    return this.#cluster.network.ownTurn();
  }

  /**
   * @param {string} name
   * @returns {Promise<LockState>}
   */
  async inspect(name) {
    while (true) {
      const result = await this.session().call({ op: 'inspect', name });
      if (result.lock) {
        return result.lock;
      }
      if (result.status !== 'lost') {
        throw errorOf(result);
      }
    }
  }

  async close() {
    this.#isClosed = true;
    this.declarations.close();
    this.#closing ??= this.#session?.close(CLOSED);
    await this.#closing;
    await this.reports.settled();
  }
}

module.exports = { Core, kNetwork };
