// The addresses that the cluster's nodes have named. They are hints, unlike the endpoints.
'use strict';

const { now } = require('./clock.js');
const { parseEndpoint } = require('./config-file.js');
const { Name } = require('./resolver.js');
const { net } = require('./runtime.js');

/** @import { Address, Endpoint, Network } from './cluster.js' */

/** As many as a node names. */
const MEMBERS_MAX = 16;
/** The longest host name, and a port. */
const MEMBER_SIZE_MAX = 260;
/** Between two lookups of one name, in milliseconds. */
const LOOKUP_PAUSE = 1000;

class Members {
  #network;
  /**
   * By HOST:PORT. An IP address has no name.
   * @type {Map<string, { endpoint: Endpoint, name?: Name }>}
   */
  #all = new Map();
  /** When the next lookup may start. */
  #lookUpAt = 0;

  /** @param {Network} network */
  constructor(network) {
    this.#network = network;
  }

  /** Whether a member's first lookup has not ended. */
  get isIncomplete() {
    return this.#names().some(({ ended }) => ended === -Infinity);
  }

  /**
   * @param {unknown} named A node's list.
   * @param {boolean} isCurrent Otherwise the node might be cut off, so the earlier members remain.
   */
  learn(named, isCurrent) {
    const endpoints = this.#network.endpointsOnly ? [] : parseMembers(named);
    if (endpoints.length === 0) {
      return;
    }
    const members = endpoints.map(endpoint => {
      const name = net.isIP(endpoint.host) ? undefined : new Name(endpoint.host);
      return this.#all.get(endpoint.address) ?? { endpoint, name };
    });
    const kept = [...new Set([...members, ...(isCurrent ? [] : this.#all.values())])];
    this.#all = new Map(kept.slice(0, MEMBERS_MAX).map(one => [one.endpoint.address, one]));
  }

  forget() {
    this.#all.clear();
  }

  /**
   * Starts a lookup if one is due. Lookups occupy libuv's few threads and keep the process alive,
   * and these names might not resolve here. So they take turns, and use at most half of the time.
   */
  lookUp() {
    const due = this.#names().filter(({ ended }) => now() - ended >= LOOKUP_PAUSE);
    if (due.length > 0 && now() >= this.#lookUpAt) {
      const name = due.reduce((first, other) => (other.ended < first.ended ? other : first));
      this.#lookUpAt = Infinity;
      name.lookUp().then(() => {
        this.#lookUpAt = name.ended + (name.ended - name.began);
      });
    }
  }

  /** Returns the addresses that no endpoint has. */
  learned() {
    const given = new Set(this.#network.addresses().map(targetOf));
    return [...this.#byTarget()].flatMap(([target, address]) => (given.has(target) ? [] : address));
  }

  /**
   * Returns those of the addresses that a member has.
   * @param {Address[]} addresses
   */
  among(addresses) {
    const members = this.#byTarget();
    return new Set(addresses.filter(address => members.has(targetOf(address))));
  }

  #names() {
    return [...this.#all.values()].flatMap(({ name }) => name ?? []);
  }

  #byTarget() {
    /** @type {Address[]} */
    const addresses = [...this.#all.values()].flatMap(({ endpoint, name }) =>
      (name?.ips ?? [endpoint.host]).map(ip => {
        const label = `member ${endpoint.address}${name ? ` (${ip})` : ''}`;
        return { label, endpoint, ip, isLearned: true };
      }),
    );
    return new Map(addresses.map(address => [targetOf(address), address]));
  }
}

/** @param {Address} address */
function targetOf({ ip, endpoint }) {
  return `${ip} ${endpoint.port}`;
}

/**
 * Returns the valid addresses in a node's list.
 * @param {unknown} named
 */
function parseMembers(named) {
  return (Array.isArray(named) ? named.slice(0, MEMBERS_MAX) : [])
    .filter(item => typeof item === 'string' && item.length <= MEMBER_SIZE_MAX)
    .flatMap(item => parseEndpoint(item) ?? []);
}

module.exports = { Members, parseMembers };
