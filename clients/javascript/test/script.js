// A scripted node in virtual time. It replaces the clocks, the timers and net.connect.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import net from 'node:net';
import os from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { Client } from '../src/index.mjs';
import { timers } from '../src/runtime.js';
import test from './timed.js';
import './world.js';

const STEP = 10;

/** Lets the client react, and write in the following turn of the event loop. */
async function settle() {
  await setImmediate();
  await setImmediate();
}

class Socket extends EventEmitter {
  lines = [];

  unref() {}
  setNoDelay() {}
  setEncoding() {}
  destroy() {}

  write(text) {
    if (text.startsWith('GET ')) {
      queueMicrotask(() => this.emit('data', 'HTTP/1.1 101 Switching Protocols\r\n\r\n'));
      return;
    }
    for (const line of text.trim().split('\n')) {
      this.lines.push(JSON.parse(line));
    }
  }
}

/** Returns an object that gets a promise's `value` or `error`. */
export function track(promise) {
  const outcome = {};
  promise.then(
    value => Object.assign(outcome, { value }),
    error => Object.assign(outcome, { error }),
  );
  return outcome;
}

/** Defines a test that gets a Script whose client has an open session. */
export function scripted(name, run) {
  test(name, async t => run(await Script.start(t)));
}

/** The client's TTL is 10 s, so its safety margin is 1 s. Machine time equals the local time. */
class Script {
  time = 1_000_000;
  client = new Client('node:1', { ttl: 10_000 });
  connections = 0;
  /** The client's first `open`. */
  hello;

  #socket;
  #timers = new Set();

  static async start(t) {
    const script = new Script();
    script.#install(t);
    track(script.client.lock('a').isLocked());
    script.hello = await script.accept();
    await script.respond(await script.next('inspect'), { lock: { holders: [] } });
    return script;
  }

  /** The latest connection. */
  get socket() {
    return this.#socket;
  }

  /** Advances the time, and runs the timers. */
  async pass(ms) {
    for (let left = ms; left > 0; left -= STEP) {
      this.time += STEP;
      for (const timer of [...this.#timers].filter(({ due }) => due <= this.time)) {
        timer.due = this.time + timer.interval;
        timer.run();
        await settle();
      }
    }
  }

  /** Resolves to the lines that the client has written since the last call. */
  async sent() {
    await settle();
    return this.#socket.lines.splice(0);
  }

  /** Resolves to the only new line, which must have the given op. */
  async next(op) {
    const lines = await this.sent();
    const ops = lines.map(line => line.op);
    assert.deepEqual(ops, [op]);
    return lines[0];
  }

  /** Sends a message in two pieces, as a network can. */
  async send(message) {
    const line = `${JSON.stringify(message)}\n`;
    this.#socket.emit('data', line.slice(0, 5));
    this.#socket.emit('data', line.slice(5));
    await settle();
  }

  /** Confirms the client's `open`, and resolves to it. */
  async accept() {
    const hello = await this.next('open');
    await this.send({ event: 'opened', session: '7', cluster: 'c1' });
    return hello;
  }

  async reconnect() {
    this.#socket.emit('close');
    await this.pass(200);
    return this.accept();
  }

  respond({ id }, fields) {
    return this.send({ id, status: 'ok', at_ms: this.time, ...fields });
  }

  grant(line, fields) {
    return this.respond(line, { grant: String(line.id), tokens: ['5'], count: 1, ...fields });
  }

  /** Grants a queued acquire. */
  handOver(line, fields) {
    return this.grant(line, { event: 'done', seen: 1, at_ms: undefined, ...fields });
  }

  /** Starts an acquire, and resolves to its line and its tracked outcome. */
  async acquire(options, lockOptions) {
    const outcome = track(this.client.lock('a', lockOptions).acquire(options));
    return [await this.next('acquire'), outcome];
  }

  /** Resolves to a grant. */
  async hold(fields) {
    const [line, outcome] = await this.acquire();
    await this.grant(line, fields);
    return outcome.value;
  }

  #install(t) {
    const originals = [];
    // t.mock would record a stack for each call.
    const replace = (object, name, value) => {
      originals.push({ object, name, value: object[name] });
      object[name] = value;
    };
    replace(performance, 'now', () => this.time);
    replace(Date, 'now', () => this.time);
    replace(os, 'uptime', () => Math.floor(this.time / 10) / 100);
    replace(timers, 'setTimeout', (run, ms) => this.#addTimer(run, ms, Infinity));
    replace(timers, 'setInterval', (run, ms) => this.#addTimer(run, ms, ms));
    replace(timers, 'clearTimeout', timer => this.#timers.delete(timer));
    replace(timers, 'clearInterval', timer => this.#timers.delete(timer));
    replace(net, 'connect', () => this.#connect());
    t.after(() => {
      track(this.client.close());
      for (const { object, name, value } of originals) {
        object[name] = value;
      }
    });
  }

  #connect() {
    const socket = new Socket();
    this.#socket = socket;
    this.connections++;
    queueMicrotask(() => socket.emit('connect'));
    return socket;
  }

  #addTimer(run, ms, interval) {
    const timer = { run, due: this.time + ms, interval, ref: () => timer, unref: () => timer };
    this.#timers.add(timer);
    return timer;
  }
}
