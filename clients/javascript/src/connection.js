// JSON lines to and from one node, over TCP or TLS.
'use strict';

const { CertificateWatch } = require('./expiry.js');
const { describeReadError, fs, isDenied, messageOf, net, timers, tls } = require('./runtime.js');
const { MALFORMED, parseObject, parseUpgradeResponse, upgradeRequest } = require('./upgrade.js');

/** @import { Connection, ConnectionHandler, Endpoint, Network } from './cluster.js' */
/** @import { Config } from './config.js' */
/** @import { Result } from './protocol.js' */

// Deno sets no authorizationError, so this includes OpenSSL's codes for certificates.
const TLS_ERROR_CODE = /^ERR_(SSL|TLS)_|^EPROTO$|^UNABLE_TO_|CERT/;
const CERTIFICATE_INTERVAL = 60_000;

/**
 * Returns the network of real nodes.
 * @param {Config} config
 * @returns {Network}
 */
function socketNetwork(config) {
  const watch = new CertificateWatch(config);
  return {
    endpoints: config.endpoints,
    connect: (endpoint, handler) =>
      config.usesTls
        ? watchedConnection(config, endpoint, handler, watch)
        : new SocketConnection(config, endpoint, handler),
  };
}

/**
 * Returns a connection that checks the certificate for as long as it lasts. It shows a renewed one
 * to its node on a brief second connection, or the node would keep reporting the old one.
 * @param {Config} config
 * @param {Endpoint} endpoint
 * @param {ConnectionHandler} handler
 * @param {CertificateWatch} watch
 * @returns {Connection}
 */
function watchedConnection(config, endpoint, handler, watch) {
  let presented = watch.check();
  const connection = new SocketConnection(config, endpoint, handler);
  /** @type {SocketConnection | undefined} */
  let second;
  let isDestroyed = false;
  const timer = timers.setInterval(recheck, CERTIFICATE_INTERVAL).unref();

  async function recheck() {
    const current = watch.check();
    const isRenewed = (await current) !== (await presented);
    second?.destroy();
    if (!isRenewed || isDestroyed) {
      return;
    }
    second = new SocketConnection(config, endpoint, {
      upgraded() {
        presented = current;
        second?.destroy();
      },
      receive() {}, // the next check retries
    });
  }

  return {
    write: line => connection.write(line),
    destroy() {
      isDestroyed = true;
      timers.clearInterval(timer);
      second?.destroy();
      connection.destroy();
    },
  };
}

/** @implements {Connection} */
class SocketConnection {
  #handler;
  /** @type {import('node:net').Socket | undefined} */
  #socket;
  #isUpgraded = false;
  /** The incomplete response or line that has arrived. */
  #input = '';
  /** The lines of this turn of the event loop. */
  #output = '';

  /**
   * @param {Config} config
   * @param {Endpoint} endpoint
   * @param {ConnectionHandler} handler
   */
  constructor(config, endpoint, handler) {
    this.#handler = handler;
    try {
      this.#dial(config, endpoint);
    } catch (cause) {
      const failure = isDenied(cause)
        ? networkDenied(cause)
        : { status: 'invalid', error: messageOf(cause), cause };
      timers.setImmediate(() => this.#fail(failure));
    }
  }

  /**
   * Sends a line. All lines of one turn of the event loop share a system call, and usually a
   * Raft entry.
   * @param {string} line
   */
  write(line) {
    if (this.#output === '') {
      timers.setImmediate(this.#flush);
    }
    this.#output += line;
  }

  destroy() {
    this.#socket?.destroy();
  }

  #flush = () => {
    this.#socket?.write(this.#output);
    this.#output = '';
  };

  /**
   * Reads the credentials for each connection, so that they can be rotated.
   * @param {Config} config
   * @param {Endpoint} endpoint
   */
  #dial(config, { address, host, port }) {
    const request = upgradeRequest(address, readToken(config.tokenFile));
    const socket = config.usesTls ? connectTls(config, host, port) : net.connect({ host, port });
    this.#socket = socket;
    socket.unref(); // only a pending call keeps the process alive
    socket.setEncoding('utf8');
    // The request has the token, so it waits until the node's certificate is verified.
    socket.once(config.usesTls ? 'secureConnect' : 'connect', () => {
      socket.setNoDelay(true);
      socket.write(request);
    });
    socket.on('data', text => this.#read(String(text)));
    socket.on('error', error => this.#fail(failureOf(socket, error)));
    socket.on('close', () => this.#fail({ status: 'retry', error: 'connection closed' }));
  }

  /** @param {string} text */
  #read(text) {
    this.#input += text;
    if (this.#isUpgraded) {
      this.#readLines();
    } else {
      this.#readUpgrade();
    }
  }

  #readUpgrade() {
    const response = parseUpgradeResponse(this.#input);
    if (response?.refusal) {
      this.#fail(response.refusal);
    } else if (response) {
      this.#input = '';
      this.#isUpgraded = true;
      this.#handler.upgraded(response.cluster, response.leads);
    }
  }

  #readLines() {
    const lines = this.#input.split('\n');
    this.#input = lines.pop() ?? '';
    for (const line of lines) {
      const message = parseObject(line);
      if (!message) {
        this.#fail(MALFORMED);
        return;
      }
      this.#handler.receive(message);
    }
  }

  /** @param {Result} failure */
  #fail(failure) {
    this.#handler.receive({ event: 'error', ...failure });
  }
}

/**
 * @param {Config} config
 * @param {string} host
 * @param {number} port
 */
function connectTls(config, host, port) {
  return tls.connect({
    host,
    port,
    servername: net.isIP(host) ? undefined : host,
    ALPNProtocols: ['http/1.1'],
    ca: readCredential(config.ca),
    cert: readCredential(config.cert),
    key: readCredential(config.key),
    rejectUnauthorized: true, // whatever NODE_TLS_REJECT_UNAUTHORIZED says
  });
}

/** @param {string | undefined} file */
function readCredential(file) {
  if (file === undefined) {
    return undefined;
  }
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (cause) {
    throw new Error(`${file}: ${describeReadError(file, cause)}`, { cause });
  }
}

/** @param {string | undefined} file */
function readToken(file) {
  const token = readCredential(file)?.trim();
  if (token !== undefined && !/^[!-~]+$/.test(token)) {
    throw new Error(`${file} must contain one token`);
  }
  return token;
}

/**
 * Classifies a socket's error. Its status is `retry` unless another attempt would fail too.
 * @param {import('node:net').Socket} socket
 * @param {NodeJS.ErrnoException} cause
 * @returns {Result}
 */
function failureOf(socket, cause) {
  if (isDenied(cause)) {
    return networkDenied(cause);
  }
  const isUnverified = 'authorizationError' in socket && Boolean(socket.authorizationError);
  const isTlsFailure = isUnverified || TLS_ERROR_CODE.test(cause.code ?? '');
  return { status: isTlsFailure ? 'tls' : 'retry', error: messageOf(cause), cause };
}

/**
 * @param {unknown} cause
 * @returns {Result}
 */
function networkDenied(cause) {
  const error = 'the permission model denies the connection: pass --allow-net';
  return { status: 'invalid', error, cause };
}

module.exports = { socketNetwork };
