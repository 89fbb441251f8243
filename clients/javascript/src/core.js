'use strict';

const { isAwaitedByWork } = require('./caller.js');
const { now } = require('./clock.js');
const { Cluster } = require('./cluster.js');
const { Declarations } = require('./declarations.js');
const { Finishes } = require('./finish.js');
const { inheritedChain } = require('./nesting.js');
const { fakes } = require('./open-fakes.js');
const { Reports } = require('./reports.js');
const { errorOf } = require('./results.js');
const { RunningWork } = require('./running.js');
const { timers } = require('./runtime.js');
const { Session } = require('./session.js');
const { SlotOwners } = require('./slot-owners.js');

/** @import { Network } from './cluster.js' */
/** @import { StopWork } from './exit.js' */
/** @import { Hold } from './hold.js' */
/** @import { LockState, Result } from './protocol.js' */
/** @import { Settings } from './settings.js' */

/** The key of an internal client option: the Network to use instead of sockets. */
const kNetwork = Symbol('network');

/** The part of a client that its locks share: one session after another. */
class Core {
  /** @readonly */
  settings;
  /**
   * The grants of `lockd run` that enclose every acquire.
   * @readonly
   */
  chain;
  /** @readonly */
  reports = new Reports(() => new Session(this.settings, this.#cluster));
  /** @readonly */
  declarations = new Declarations(
    () => new Session(this.settings, this.#cluster, { isBackground: true }),
  );
  /** @readonly */
  finishes;
  /** @readonly */
  slotOwners = new SlotOwners();
  /** @readonly */
  work = new RunningWork();

  #cluster;
  /** @type {Session | undefined} */
  #session;
  /** @type {Result | undefined} */
  #closed;
  /** @type {Promise<void> | undefined} */
  #closing;
  /**
   * Which locks the close has left held for their tickets, if any.
   * @type {Result | undefined}
   */
  #leftHeld;

  /**
   * @param {Settings} settings
   * @param {Network} network
   */
  constructor(settings, network) {
    this.settings = settings;
    this.chain = network.isFake ? [] : inheritedChain();
    this.#cluster = new Cluster(network, settings.cluster);
    this.finishes = new Finishes(
      settings.ttl,
      () => new Session(settings, this.#cluster, { isBackground: true }),
    );
    this.#cluster.fleet.onJoin = () => this.declarations.repeat();
  }

  /** How often the client has joined its fleet's next cluster. */
  get joins() {
    return this.#cluster.fleet.joins;
  }

  get isClosed() {
    return this.#closed !== undefined;
  }

  /**
   * Returns the core for a new call: this one, or its stand-in while a FakeCluster is open.
   * @returns {Core}
   */
  acting() {
    const fake = fakes.open.at(-1);
    if (!fake || this.#cluster.network.isFake) {
      return this;
    }
    const standIn =
      fake.cores.get(this) ?? new Core({ ...this.settings, cluster: undefined }, fake.network);
    fake.cores.set(this, standIn);
    return standIn;
  }

  /**
   * Reports whether this client holds a lock, without the network.
   * @param {string} name
   */
  holds(name) {
    return Boolean(this.acting().#session?.holds.hasName(name));
  }

  /**
   * Returns why a call cannot start, if the client is closed. Running work can still make calls.
   * @param {readonly Hold[]} [within] An acquire's enclosing holds. A read has none.
   */
  closedFor(within) {
    const isForWork = within ? this.work.encloses(within) : this.work.isRunning;
    return isForWork ? undefined : this.#closed;
  }

  /**
   * Returns the current session, which is a new one if the last has ended.
   * @param {readonly Hold[]} [within] As for `closedFor`.
   */
  session(within) {
    const closed = this.closedFor(within);
    if (closed) {
      throw errorOf(closed);
    }
    if (!this.#session || this.#session.ended) {
      this.#session = new Session(this.settings, this.#cluster, { stopWork: this.#stopAtExit });
      this.#session.holds.isClosing = this.isClosed;
    }
    return this.#session;
  }

  /** Why stored values cannot be read, once connected to a backend that has none. */
  get noValues() {
    return this.acting().#cluster.network.noValues;
  }

  /** Resolves once no other promise's continuation is waiting to run. */
  ownTurn() {
    return this.#cluster.network.ownTurn();
  }

  /**
   * @param {string} name
   * @param {{ isBrief?: boolean }} [options] Unless that is false, the lists can be cut short.
   * @returns {Promise<LockState>}
   */
  async inspect(name, { isBrief = true } = {}) {
    while (true) {
      const result = await this.acting().session().call({ op: 'inspect', name, brief: isBrief });
      if (result.lock) {
        return result.lock;
      }
      if (result.status !== 'lost') {
        throw errorOf(result);
      }
    }
  }

  /**
   * Waits for running work for at most `timeout` ms, and not at all if that can be the caller.
   * @returns {Promise<Result | undefined>} Which locks stay held for their tickets, if any do.
   */
  async close(timeout = this.settings.timeout) {
    this.#beginClose('the client was closed');
    let isInTime = true;
    if (this.work.isRunning) {
      await new Promise(resolve => timers.setImmediate(resolve));
      if (!isAwaitedByWork()) {
        isInTime = await this.work.awaitFunctions(timeout);
      }
    }
    if (isInTime && !this.work.isRunning) {
      await this.#closing;
    }
    await this.reports.settled();
    await this.#cluster.network.close?.();
    return this.#leftHeld;
  }

  /**
   * @param {string} why
   * @param {number} [timeout] For the cluster's response.
   */
  #beginClose(why, timeout) {
    if (this.#closed) {
      return;
    }
    this.#closed = { status: 'closed', error: why };
    this.declarations.close();
    const closeSession = async () => {
      const deadline = now() + this.settings.ttl;
      await this.#session?.close(why, timeout); // first, because its end can start finishes
      this.#leftHeld = await this.finishes.close(deadline, why);
    };
    // fault:javascript-close-releases-under-work this.work.isIdle -> true
    if (this.work.isIdle) {
      this.#closing = closeSession();
      return;
    }
    if (this.#session) {
      this.#session.holds.isClosing = true;
      this.#session.failAcquires(this.#closed, within => this.work.encloses(within));
    }
    this.#closing = this.work.stop(this.#closed, this.settings.timeout, closeSession);
  }

  /**
   * It closes the client, or a loop around the work would start it again, and never exit.
   * @type {StopWork}
   */
  #stopAtExit = (why, timeout) => {
    const hasWork = this.work.isRunning && !this.#closed;
    if (hasWork) {
      this.#beginClose(why, timeout);
    }
    return hasWork;
  };
}

module.exports = { Core, kNetwork };
