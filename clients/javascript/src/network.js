'use strict';

const { SocketConnection } = require('./connection.js');
const { CredentialReader } = require('./credentials.js');
const { CertificateWatch } = require('./expiry.js');
const { Resolver } = require('./resolver.js');
const { timers } = require('./runtime.js');

/** @import { Address, Connection, ConnectionHandler } from './cluster.js' */
/** @import { Config } from './config.js' */

const CERTIFICATE_INTERVAL = 60_000;

/** The Network of real nodes. */
class SocketNetwork {
  /** @type {() => Promise<void>} */
  ownTurn = () => new Promise(resolve => timers.setImmediate(resolve));
  /** @readonly */
  endpointsOnly;
  /** @readonly */
  isDefault;

  #usesTls;
  #resolver;
  #credentials;
  #watch;

  /** @param {Config} config */
  constructor(config) {
    // Without TLS, nothing shows who listens at a member's address before it has the auth token.
    // fault:javascript-auth-token-goes-to-members config.authTokenFile -> false
    this.endpointsOnly = config.endpointsOnly || Boolean(config.authTokenFile && !config.usesTls);
    this.isDefault = config.isDefault;
    this.#usesTls = config.usesTls;
    this.#resolver = new Resolver(config.endpoints);
    this.#credentials = new CredentialReader(config);
    this.#watch = new CertificateWatch(config);
  }

  get isResolving() {
    return this.#resolver.isPending;
  }

  addresses() {
    return this.#resolver.addresses();
  }

  /** @param {() => void} onAnswer */
  lookUp(onAnswer) {
    this.#resolver.refresh(onAnswer);
  }

  /**
   * @param {Address} address
   * @param {ConnectionHandler} handler
   */
  connect(address, handler) {
    const connection = new SocketConnection(address, this.#credentials.read(), handler);
    return this.#usesTls ? this.#watched(address, connection) : connection;
  }

  /**
   * Makes a connection check the certificate for as long as it lasts. It shows a renewed one to
   * its node on a brief second connection, or the node would keep reporting the old one.
   * @param {Address} address
   * @param {Connection} connection
   * @returns {Connection}
   */
  #watched(address, connection) {
    let presented = this.#watch.check();
    /** @type {SocketConnection | undefined} */
    let second;
    let isDestroyed = false;

    const recheck = async () => {
      const current = this.#watch.check();
      const isRenewed = (await current) !== (await presented);
      second?.destroy();
      if (!isRenewed || isDestroyed) {
        return;
      }
      second = new SocketConnection(address, this.#credentials.readCurrent(), {
        upgraded() {
          presented = current;
          second?.destroy();
        },
        receive() {}, // the next check retries
      });
    };
    const timer = timers.setInterval(recheck, CERTIFICATE_INTERVAL).unref();

    return {
      write: line => connection.write(line),
      ping: () => connection.ping(),
      destroy() {
        isDestroyed = true;
        timers.clearInterval(timer);
        second?.destroy();
        connection.destroy();
      },
    };
  }
}

module.exports = { SocketNetwork };
