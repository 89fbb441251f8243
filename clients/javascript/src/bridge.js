// Runs `lockd bridge` for a backend's URL: see "The bridge" in test/conformance/PROTOCOL.md.
//
// # Safety
//
// Invariant: only the client's own bridge can grant it a lock.
//
// It assumes that no other program knows a bridge's proof, which `connect` checks. The bridge's
// death frees nothing: see cmd/lockd/internal/bridge.
'use strict';

const { SocketConnection } = require('./connection.js');
const { cancelCloseAtExit, closeAtExit } = require('./exit.js');
const { childProcess, isDenied, messageOf, timers, warn } = require('./runtime.js');
const { parseObject } = require('./upgrade.js');

/** @import { Address, Connection, ConnectionHandler } from './cluster.js' */
/** @import { Result } from './protocol.js' */

/**
 * The first line of a bridge that listens.
 * @typedef {{ port: number, auth_token: string, proof: string, no_values?: string }} Hello
 */

const PROGRAM = 'lockd';
const LOOPBACK = '127.0.0.1';
/** How long a bridge outlasts the last session, in milliseconds. The next one often follows. */
const LINGER = 1000;
/** Of what an error quotes. */
const OUTPUT_SIZE_MAX = 300;
/** How long a close waits for the bridge's exit, in milliseconds. It might be paused. */
const EXIT_WAIT = 1000;
const GO_CRASH_CODE = 2;
const SHORTAGES = ['EAGAIN', 'EMFILE', 'ENFILE', 'ENOMEM'];

/** @type {Result} */
const EXITED = { status: 'retry', error: 'it has exited' };
/** @type {Result} */
const IMPOSTOR = { status: 'retry', error: "the program at its port is not this client's bridge" };

/** One child process, which never keeps its parent alive. */
class Bridge {
  /**
   * Resolves once it listens, or has failed. It never rejects.
   * @readonly
   * @type {Promise<Hello | Result>}
   */
  started;
  hasEnded = false;
  diagnosis = '';

  /** @type {import('node:child_process').ChildProcessWithoutNullStreams | undefined} */
  #child;
  /** @type {(outcome: Hello | Result) => void} */
  #settle = () => {};
  #isListening = false;
  #unread = '';
  #stderr = '';

  /** @param {string} url */
  constructor(url) {
    this.started = new Promise(resolve => {
      this.#settle = resolve;
    });
    try {
      this.#spawn(url);
    } catch (cause) {
      this.#end(spawnFailure(cause));
    }
  }

  /** Ends the bridge's input. */
  stop() {
    this.hasEnded = true;
    this.#child?.stdin?.end();
  }

  /** Stops the bridge, and waits for its exit: a worker thread that ends first leaves a zombie. */
  async reap() {
    this.stop();
    const child = this.#child;
    if (child?.pid !== undefined && child.exitCode === null && child.signalCode === null) {
      await new Promise(resolve => {
        const timer = timers.setTimeout(resolve, EXIT_WAIT);
        child.once('exit', () => resolve(timers.clearTimeout(timer)));
      });
    }
  }

  /** @param {string} url */
  #spawn(url) {
    // In its own process group, it outlasts a Ctrl-C, and can pass on the releases.
    const child = childProcess.spawn(PROGRAM, ['bridge'], { detached: true, windowsHide: true });
    this.#child = child;
    child.on('error', cause => this.#end(spawnFailure(cause)));
    child.on('close', code => this.#end(this.#exitFailure(code)));
    if (child.pid === undefined) {
      return; // the error follows
    }
    child.unref();
    for (const stream of [child.stdin, child.stdout, child.stderr]) {
      stream.on('error', () => {}); // it has exited, which `close` reports
      Reflect.get(stream, 'unref')?.call(stream);
    }
    child.stdout.setEncoding('utf8').on('data', text => this.#read(text));
    child.stderr.setEncoding('utf8').on('data', text => {
      this.#stderr = (this.#stderr + text).slice(0, OUTPUT_SIZE_MAX);
    });
    child.stdin.write(`${JSON.stringify({ url })}\n`);
  }

  /** @param {string} text */
  #read(text) {
    const lines = (this.#unread + text).split('\n');
    this.#unread = lines.pop() ?? '';
    for (const line of lines.map(parseObject).filter(Boolean)) {
      this.diagnosis = line.diagnosis ?? this.diagnosis;
      if (line.port) {
        this.#isListening = true;
        this.#settle(line);
      } else if (line.error && !this.#isListening) {
        this.#end(line);
      } else if (line.warning || line.error) {
        warn(line.warning || line.error);
      }
    }
  }

  /**
   * @param {number | null} code It is null after a signal.
   * @returns {Result}
   */
  #exitFailure(code) {
    const output = this.#stderr.trim().replace(/\s+/g, ' ');
    if (output && (code === null || code === GO_CRASH_CODE)) {
      return { status: 'retry', error: `${EXITED.error}: ${output}` }; // as at the limit of threads
    }
    const error = `${PROGRAM} is no bridge: install this client's version: ${output}`;
    return output ? { status: 'unsupported', error } : EXITED;
  }

  /** @param {Result} failure */
  #end(failure) {
    this.stop();
    this.diagnosis = '';
    this.#settle(failure);
  }
}

/** The Network of a backend. A dial starts a bridge, unless the last one still runs. */
class BridgeNetwork {
  /** @type {() => Promise<void>} */
  ownTurn = () => new Promise(resolve => timers.setImmediate(resolve));
  endpointsOnly = true;
  isResolving = false;
  /** @type {string | undefined} */
  noValues;

  #url;
  #label;
  /** @type {Bridge | undefined} */
  #bridge;
  /**
   * It is set while no session uses the bridge.
   * @type {NodeJS.Timeout | undefined}
   */
  #linger;

  /** @param {string} url */
  constructor(url) {
    this.#url = url;
    this.#label = `the bridge to ${url.split('://')[0]}`; // without a password
  }

  get diagnosis() {
    return this.#bridge?.diagnosis && `${this.#label}: ${this.#bridge.diagnosis}`;
  }

  addresses() {
    return [this.#addressAt(0)];
  }

  lookUp() {}

  idle() {
    timers.clearTimeout(this.#linger);
    this.#linger = timers.setTimeout(() => this.close(), LINGER).unref();
    closeAtExit(this);
  }

  async close() {
    cancelCloseAtExit(this);
    if (this.#linger) {
      await this.#bridge?.reap();
    }
  }

  /**
   * Never replaces a bridge that is only slow, because the session is in its memory.
   * @param {Address} _
   * @param {ConnectionHandler} handler
   * @returns {Connection}
   */
  connect(_, handler) {
    timers.clearTimeout(this.#linger);
    this.#linger = undefined;
    cancelCloseAtExit(this);
    if (!this.#bridge || this.#bridge.hasEnded) {
      this.#bridge = new Bridge(this.#url);
    }
    /** @type {Connection | undefined} */
    let connection;
    let isDestroyed = false;
    this.#bridge.started.then(outcome => {
      if (isDestroyed) {
        return;
      }
      if ('port' in outcome) {
        connection = this.#dial(outcome, handler);
      } else {
        handler.receive({ ...outcome, event: 'error' });
      }
    });
    return {
      write: line => connection?.write(line),
      ping: () => connection?.ping(),
      destroy() {
        isDestroyed = true;
        connection?.destroy();
      },
    };
  }

  /**
   * @param {Hello} hello
   * @param {ConnectionHandler} handler
   */
  #dial(hello, handler) {
    this.noValues = hello.no_values;
    let isTrusted = false;
    const secrets = Promise.resolve({ authToken: hello.auth_token });
    const connection = new SocketConnection(this.#addressAt(hello.port), secrets, {
      ...handler,
      upgraded(greeting) {
        // fault:javascript-trusts-any-bridge greeting.bridge === hello.proof -> true
        isTrusted = greeting.bridge === hello.proof;
        if (isTrusted) {
          handler.upgraded(greeting);
        } else {
          connection.destroy();
          handler.receive({ ...IMPOSTOR, event: 'error' });
        }
      },
      receive(message) {
        // Another program's refusal is not final, because the next dial finds another bridge.
        const isFinal = isTrusted || isDenied(Reflect.get(message, 'cause'));
        handler.receive(isFinal ? message : { ...message, event: 'error', status: 'retry' });
      },
    });
    return connection;
  }

  /**
   * @param {number} port
   * @returns {Address}
   */
  #addressAt(port) {
    const endpoint = { address: `${LOOPBACK}:${port}`, host: LOOPBACK, port };
    return { label: this.#label, endpoint, ip: LOOPBACK };
  }
}

/**
 * @param {any} cause
 * @returns {Result}
 */
function spawnFailure(cause) {
  let error = `cannot run ${PROGRAM}: ${messageOf(cause)}`;
  if (isDenied(cause)) {
    const flag = process.versions.deno ? '--allow-run' : '--allow-child-process';
    error = `the permission model denies running ${PROGRAM}: pass ${flag}`;
  } else if (cause?.code === 'ENOENT') {
    error = `a backend's URL needs the program ${PROGRAM}: install it in PATH`;
  }
  return { status: SHORTAGES.includes(cause?.code) ? 'retry' : 'unsupported', error, cause };
}

module.exports = { BridgeNetwork };
