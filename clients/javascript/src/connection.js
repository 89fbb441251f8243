// JSON lines to and from one node, in a WebSocket over TCP or TLS.
'use strict';

const { FrameDecoder, OPCODE, encodeFrame } = require('./frames.js');
const { networkFailure } = require('./results.js');
const { isDenied, messageOf, net, timers, tls } = require('./runtime.js');
const {
  MALFORMED,
  newKey,
  parseObject,
  parseUpgradeResponse,
  upgradeRequest,
} = require('./upgrade.js');

/** @import { Address, ConnectionHandler } from './cluster.js' */
/** @import { Secrets } from './credentials.js' */
/** @import { Result } from './protocol.js' */

// Deno sets no authorizationError, so this includes OpenSSL's codes for certificates.
const TLS_ERROR_CODE = /^ERR_(SSL|TLS)_|^EPROTO$|^UNABLE_TO_|CERT/;
const OTHER_CA =
  "this client's files are from another CA, or from a retired fleet key: " +
  'issue new ones with "lockd cert client"';
/** In the issuer of a replica whose key no other process has. It only chooses a message. */
const ALONE_MARK = 'lockd: Alone without a Key';
const ALONE =
  'the replica is Alone and has no Key, so it admits no other process: set Key in its ' +
  'fleet.Config, and give this program files that lockd cert client issues from that key';
const EXPIRED =
  "this client's certificate has expired, or is not valid yet by the node's clock: " +
  'issue a new one with "lockd cert client"';
/** @type {[RegExp, string][]} What to do about an error's code. */
const TLS_REMEDIES = [
  [/ALERT_UNKNOWN_CA$|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|^SELF_SIGNED_CERT_IN/, OTHER_CA],
  [/ALERT_CERTIFICATE_EXPIRED$/, EXPIRED],
];
/** The payload of a close frame: status 1000. */
const NORMAL_CLOSURE = Uint8Array.of(0x03, 0xe8);

/** @type {Result} */
const CLOSED = { status: 'retry', error: 'connection closed' };

/** A Connection to a real node. */
class SocketConnection {
  #handler;
  /** @type {import('node:net').Socket | undefined} */
  #socket;
  #key = newKey();
  /** The incomplete response to the upgrade request. */
  #response = Buffer.alloc(0);
  /**
   * Exists once the node has upgraded the connection.
   * @type {FrameDecoder | undefined}
   */
  #decoder;
  /** The lines of this turn of the event loop. */
  #output = '';
  #isDestroyed = false;
  #hasStaleSecrets = false;

  /**
   * @param {Address} address
   * @param {Promise<Secrets | Result>} credentials Or why there are none.
   * @param {ConnectionHandler} handler
   */
  constructor(address, credentials, handler) {
    this.#handler = handler;
    credentials.then(secrets => {
      if ('status' in secrets) {
        this.#fail(secrets);
      } else if (!this.#isDestroyed) {
        this.#dial(address, secrets);
      }
    });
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

  ping() {
    this.#send(OPCODE.ping, new Uint8Array());
  }

  destroy() {
    this.#send(OPCODE.close, NORMAL_CLOSURE); // otherwise proxies log an error
    this.#isDestroyed = true;
    this.#socket?.destroy();
  }

  #flush = () => {
    this.#send(OPCODE.text, Buffer.from(this.#output));
    this.#output = '';
  };

  /**
   * @param {number} opcode
   * @param {Uint8Array} payload
   */
  #send(opcode, payload) {
    if (this.#decoder && !this.#isDestroyed) {
      this.#socket?.write(encodeFrame(opcode, payload));
    }
  }

  /**
   * @param {Address} address
   * @param {Secrets} secrets
   */
  #dial(address, secrets) {
    let socket;
    try {
      socket = connect(address, secrets);
    } catch (cause) {
      const invalid = { status: 'invalid', error: messageOf(cause), cause };
      this.#fail(isDenied(cause) ? networkFailure(cause) : invalid);
      return;
    }
    this.#socket = socket;
    this.#hasStaleSecrets = Boolean(secrets.isStale);
    socket.unref(); // only a pending call keeps the process alive
    this.#handler.reached?.('connecting');
    socket.once('connect', () => this.#handler.reached?.('handshake'));
    // The request has the auth token, so it waits until the node's certificate is verified.
    socket.once(secrets.tls ? 'secureConnect' : 'connect', () => {
      socket.setNoDelay(true);
      socket.write(upgradeRequest(address.endpoint.address, this.#key, secrets.authToken));
    });
    socket.on('data', (/** @type {Buffer} */ chunk) => this.#read(chunk));
    let isAlone = false;
    if (secrets.tls) {
      // Node.js discards a certificate that it rejects, in its own listener for this event.
      socket.prependOnceListener('secure', () => {
        isAlone = claimsToBeAlone(/** @type {import('node:tls').TLSSocket} */ (socket));
      });
    }
    socket.on('error', error => this.#fail(failureOf(socket, error, isAlone)));
    socket.on('close', () => this.#fail(CLOSED));
  }

  /** @param {Buffer} chunk */
  #read(chunk) {
    if (!this.#decoder) {
      this.#readUpgrade(chunk);
      return;
    }
    this.#handler.input?.();
    for (const { opcode, payload } of this.#decoder.decode(chunk)) {
      if (opcode === OPCODE.text) {
        this.#readLines(payload.toString());
      } else if (opcode === OPCODE.ping) {
        this.#send(OPCODE.pong, payload);
      } else if (opcode === OPCODE.close) {
        this.#fail(CLOSED);
      }
    }
    if (this.#decoder.isBroken) {
      this.#fail(MALFORMED);
    }
  }

  /** @param {Buffer} chunk */
  #readUpgrade(chunk) {
    this.#response = Buffer.concat([this.#response, chunk]);
    const response = parseUpgradeResponse(this.#response, this.#key);
    if (!response || this.#isDestroyed) {
      return;
    }
    if ('refusal' in response) {
      this.#fail(response.refusal);
      return;
    }
    this.#decoder = new FrameDecoder();
    this.#handler.upgraded(response.greeting);
    this.#read(response.rest);
  }

  /** @param {string} text */
  #readLines(text) {
    for (const line of text.split('\n')) {
      if (line === '' || this.#isDestroyed) {
        continue;
      }
      const message = parseObject(line);
      if (message) {
        this.#handler.receive(message);
      } else {
        this.#fail(MALFORMED);
      }
    }
  }

  /** @param {Result} failure */
  #fail(failure) {
    if (!this.#isDestroyed) {
      this.destroy();
      // The node might accept the credentials that are still being read.
      const status = this.#hasStaleSecrets ? 'retry' : failure.status;
      this.#handler.receive({ ...failure, event: 'error', status });
    }
  }
}

/**
 * @param {Address} address
 * @param {Secrets} secrets
 */
function connect({ ip, endpoint: { host, port } }, secrets) {
  if (!secrets.tls) {
    return net.connect({ host: ip, port });
  }
  return tls.connect({
    secureContext: secrets.tls,
    host: ip,
    port,
    servername: net.isIP(host) ? undefined : host, // the certificate must have this name
    ALPNProtocols: ['http/1.1'],
    rejectUnauthorized: true, // whatever NODE_TLS_REJECT_UNAUTHORIZED says
  });
}

/** @param {import('node:tls').TLSSocket} socket */
function claimsToBeAlone(socket) {
  return socket.getPeerCertificate()?.issuer?.OU === ALONE_MARK;
}

/**
 * Classifies a socket's error. Its status is `retry` unless another attempt would fail too.
 * @param {import('node:net').Socket} socket
 * @param {NodeJS.ErrnoException} cause
 * @param {boolean} isAlone Whether the node's certificate has that mark.
 * @returns {Result}
 */
function failureOf(socket, cause, isAlone) {
  const isUnverified = 'authorizationError' in socket && Boolean(socket.authorizationError);
  const isTlsFailure = isUnverified || TLS_ERROR_CODE.test(cause.code ?? '');
  if (!isTlsFailure) {
    return networkFailure(cause);
  }
  if (isAlone) {
    return { status: 'tls', error: ALONE, cause };
  }
  const remedy = TLS_REMEDIES.find(([code]) => code.test(cause.code ?? ''))?.[1];
  return { status: 'tls', error: remedy ? `${cause.code}: ${remedy}` : messageOf(cause), cause };
}

module.exports = { SocketConnection };
