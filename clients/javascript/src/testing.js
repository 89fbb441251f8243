// lockd/testing: a cluster in memory, for testing code that takes locks.
'use strict';

const { Client } = require('./client.js');
const { kNetwork } = require('./core.js');
const { FakeNode } = require('./fake/node.js');
const { LockTable } = require('./fake/table.js');
const { fakes } = require('./open-fakes.js');

/** @import { RecordedRun } from './fake/jobs.js' */
/** @import { OpenFake } from './open-fakes.js' */
/** @import { ClientOptions } from './settings.js' */

/** How long `close` waits for work, in milliseconds. Test runners allow a hook 2 to 10 s. */
const STOP_TIMEOUT = 1000;

/**
 * A cluster that needs no server, socket or configuration file. Its clients are real ones.
 *
 * From its creation until `close`, every other client uses it instead of the network too, even one
 * that wrapped jobs at import. If several are open, they use the newest. Only a session from before
 * keeps its connection, so that it loses no lock.
 *
 * It has the rules of feature level 3, so every kind of grant can be detached.
 *
 * Timeouts, min holds and max holds, also a detach's, follow the global `setTimeout`, so fake
 * timers can advance them. Leases follow real time, so advancing fake timers never ends one.
 *
 * @example
 * const cluster = new FakeCluster();
 * const grant = await cluster.client().lock('nightly').acquire();
 * cluster.revoke('nightly');
 * grant.check(); // throws LockLostError
 * await cluster.close();
 */
class FakeCluster {
  #table = new LockTable();
  #node = new FakeNode(this.#table);
  /** @type {OpenFake} */
  #fake = { network: this.#node, cores: new Map() };

  constructor() {
    fakes.open.push(this.#fake);
    fakes.declarations.forEach(pending => pending.cancel());
  }

  /**
   * Returns a new client, which stands for another process.
   * @param {ClientOptions} [options] Credentials and `config` are ignored.
   * @returns {Client}
   */
  client(options = {}) {
    const withNetwork = { ...options, [kNetwork]: this.#node };
    const client = new Client(undefined, withNetwork);
    const core = Client.coreOf(client);
    this.#fake.cores.set(core, core);
    return client;
  }

  /**
   * Closes all of the cluster's clients, so that their timers do not outlive the test. Other
   * clients then return to what they used before. Running work gets a second to stop.
   * @returns {Promise<void>}
   */
  async close() {
    await Promise.all([...this.#fake.cores.values()].map(core => core.close(STOP_TIMEOUT)));
    fakes.open = fakes.open.filter(fake => fake !== this.#fake);
  }

  /**
   * Makes the lock's holders lose it, as when an operator forces its release, and ends a min hold
   * or a ticket. When it returns, their `check` throws and their signals have aborted. Waiters are
   * next.
   * @param {string} name
   * @returns {void}
   */
  revoke(name) {
    this.#table.revoke(name);
    this.#node.deliver();
  }

  /**
   * Returns how many grants hold the lock. A min hold that has outlasted its grant counts as one.
   * So does a detached grant, until a worker's replaces it.
   * @param {string} name
   * @returns {number}
   */
  holders(name) {
    return this.#table.lock(name).holders.size;
  }

  /**
   * Returns how many acquires wait for the lock.
   * @param {string} name
   * @returns {number}
   */
  waiters(name) {
    return this.#table.lock(name).waiters.size;
  }

  /**
   * Makes a job due again. The fake evaluates no schedule, so a job has one slot until this call.
   * A tick that still waits for its lock rejects with NotRunError.
   * @param {string} name
   * @returns {void}
   */
  nextSlot(name) {
    this.#table.nextSlot(name);
    this.#fake.cores.forEach(core => core.slotOwners.forget(name));
  }

  /**
   * Returns a job's runs, oldest first.
   * @param {string} name
   * @returns {RecordedRun[]}
   */
  runs(name) {
    return [...this.#table.job(name).runs.values()].map(run => ({ ...run }));
  }
}

module.exports = { FakeCluster };
