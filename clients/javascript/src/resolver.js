// Names become addresses before any dial, so that a client fails over between a name's addresses,
// and a slow or failed lookup costs it none that it knows.
'use strict';

const { now } = require('./clock.js');
const { networkFailure } = require('./results.js');
const { dns, net } = require('./runtime.js');

/** @import { Address, Endpoint } from './cluster.js' */
/** @import { Result } from './protocol.js' */

/** In milliseconds. */
const SLOW_LOOKUP = 1000;

/** A host name, and its last answer. */
class Name {
  /** @type {string[]} */
  ips = [];
  /**
   * Why there are no addresses.
   * @type {Result}
   */
  failure = { status: 'retry', error: 'no response from the DNS resolver' };
  isPending = false;
  isSlow = false;
  /** When the last lookup began and ended. */
  began = -Infinity;
  ended = -Infinity;

  #host;

  /** @param {string} host */
  constructor(host) {
    this.#host = host;
  }

  /** Never rejects. */
  async lookUp() {
    this.began = now();
    this.isPending = true;
    try {
      const ips = await lookUp(this.#host);
      if (ips.length === 0) {
        throw new Error('the name has no address');
      }
      this.ips = ips;
    } catch (cause) {
      this.failure = networkFailure(cause);
    }
    this.isPending = false;
    this.ended = now();
    this.isSlow = this.ended - this.began > SLOW_LOOKUP;
  }
}

/** Knows the addresses of a client's endpoints. */
class Resolver {
  #endpoints;
  /** @type {Map<string, Name>} */
  #names;

  /** @param {Endpoint[]} endpoints */
  constructor(endpoints) {
    this.#endpoints = endpoints;
    const hosts = endpoints.map(({ host }) => host).filter(host => !net.isIP(host));
    this.#names = new Map(hosts.map(host => [host, new Name(host)]));
  }

  get isPending() {
    return [...this.#names.values()].some(name => name.isPending);
  }

  /**
   * Looks the names up again. A lookup cannot be canceled, and keeps the process alive. So slow
   * names wait until none is pending: overlapping lookups would keep it alive forever.
   * @param {() => void} onAnswer Called after each lookup that this call starts.
   */
  refresh(onAnswer) {
    const isBusy = this.isPending;
    for (const name of this.#names.values()) {
      if (!name.isPending && !(name.isSlow && isBusy)) {
        name.lookUp().then(onAnswer);
      }
    }
  }

  /** @returns {Address[]} */
  addresses() {
    return this.#endpoints.flatMap(endpoint => this.#addressesOf(endpoint));
  }

  /**
   * @param {Endpoint} endpoint
   * @returns {Address[]}
   */
  #addressesOf(endpoint) {
    const name = this.#names.get(endpoint.host);
    if (!name) {
      return [{ label: endpoint.address, endpoint, ip: endpoint.host }];
    }
    if (name.ips.length === 0) {
      return [{ label: endpoint.address, endpoint, ip: '', unresolved: name.failure }];
    }
    return name.ips.map(ip => ({ label: `${endpoint.address} (${ip})`, endpoint, ip }));
  }
}

/**
 * Uses the system's resolver, as sockets do, which includes /etc/hosts and the search domains.
 * @param {string} host
 * @returns {Promise<string[]>}
 */
function lookUp(host) {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { all: true }, (error, answers) =>
      error ? reject(error) : resolve(answers.map(({ address }) => address)),
    );
  });
}

module.exports = { Name, Resolver };
