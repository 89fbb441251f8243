// A scripted node in virtual time. It replaces the clocks, the timers and http.get.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import http from 'node:http';
import os from 'node:os';
import { setImmediate as turn } from 'node:timers/promises';
import { Client } from '../src/index.js';
import './world.js';

const STEP = 10;

class Socket extends EventEmitter {
  lines = [];
  setNoDelay() { return this; }
  setEncoding() { return this; }
  destroy() {}
  write(text) { this.lines.push(...text.trim().split('\n').map(line => JSON.parse(line))); }
}

/** Returns an object that gets a promise's value or error. */
export function track(promise) {
  const outcome = {};
  promise.then(value => { outcome.value = value; }, error => { outcome.error = error; });
  return outcome;
}

/** The client's TTL is 10 s, so its safety margin is 1 s. Machine time equals the local time. */
export class Script {
  time = 1_000_000;
  client = new Client('node:1', { ttl: 10_000 });
  connections = 0;
  hello; // the first open
  #socket;
  #timers = new Set();

  /** Returns a script whose client has an open session. */
  static async start(t) {
    const script = new Script();
    script.#install(t);
    track(script.client.lock('a').isLocked());
    script.hello = await script.accept();
    await script.respond(await script.next('inspect'), { lock: { holders: [] } });
    return script;
  }

  #install(t) {
    const originals = [];
    const replace = (object, name, value) => { // t.mock would record a stack for each call
      originals.push([object, name, object[name]]);
      object[name] = value;
    };
    replace(performance, 'now', () => this.time);
    replace(os, 'uptime', () => 0);
    replace(globalThis, 'setTimeout', (run, ms) => this.#addTimer(run, ms, Infinity));
    replace(globalThis, 'setInterval', (run, ms) => this.#addTimer(run, ms, ms));
    replace(globalThis, 'clearTimeout', timer => this.#timers.delete(timer));
    replace(globalThis, 'clearInterval', timer => this.#timers.delete(timer));
    replace(http, 'get', () => {
      const socket = new Socket();
      this.#socket = socket;
      this.connections++;
      queueMicrotask(() => socket.emit('upgrade', { headers: {} }, socket));
      return socket;
    });
    t.after(() => {
      track(this.client.close());
      for (const [object, name, value] of originals) object[name] = value;
    });
  }

  #addTimer(run, ms, interval) {
    const timer = { run, due: this.time + ms, interval, ref: () => timer, unref: () => timer };
    this.#timers.add(timer);
    return timer;
  }

  /** Advances the time, and runs the timers. */
  async pass(ms) {
    for (let left = ms; left > 0; left -= STEP) {
      this.time += STEP;
      for (const timer of [...this.#timers].filter(({ due }) => due <= this.time)) {
        timer.due = this.time + timer.interval;
        timer.run();
        await turn();
      }
    }
  }

  /** Resolves to the lines that the client has written since the last call. */
  async sent() {
    await turn();
    return this.#socket.lines.splice(0);
  }

  /** Resolves to the only new line, which must have the given op. */
  async next(op) {
    const lines = await this.sent();
    assert.deepEqual(lines.map(line => line.op), [op]);
    return lines[0];
  }

  /** Sends a message in two pieces, as a network can. */
  async send(message) {
    const line = `${JSON.stringify(message)}\n`;
    this.#socket.emit('data', line.slice(0, 5));
    this.#socket.emit('data', line.slice(5));
    await turn();
  }

  /** Confirms the client's open, and resolves to it. */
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

  respond({ id }, fields) { return this.send({ id, status: 'ok', at_ms: this.time, ...fields }); }
  grant(line, fields) { return this.respond(line, { grant: String(line.id), tokens: ['5'], count: 1, ...fields }); }
  handOver(line, fields) { return this.grant(line, { event: 'done', seen: 1, at_ms: undefined, ...fields }); }

  /** Starts an acquire, and resolves to its line and its tracked outcome. */
  async acquire(options) {
    const outcome = track(this.client.lock('a').acquire(options));
    return [await this.next('acquire'), outcome];
  }

  /** Resolves to a grant. */
  async hold(fields) {
    const [line, outcome] = await this.acquire();
    await this.grant(line, fields);
    return outcome.value;
  }
}
