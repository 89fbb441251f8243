// A scripted node in virtual time. It replaces the clocks, the timers and net.connect.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import net from 'node:net';
import os from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { Client } from '../src/index.mjs';
import { OPCODE } from '../src/frames.js';
import { timers } from '../src/runtime.js';
import test from './timed.js';
import { accept, clientFrame, serverFrame } from './websocket.js';
import './world.js';

const STEP = 10;

/** The ways to run a function under the lock `a`. */
export const FORMS = {
  run: (client, work) => client.lock('a').run(work),
  job: (client, work) => client.job('a', {}, work)(),
  election: (client, work) => client.election('a', 'ann').run(work),
  // The steps of `await using`.
  async block(client, work) {
    const grant = await client.lock('a').acquire();
    const dispose = grant[Symbol.asyncDispose];
    await work(grant);
    await dispose.call(grant);
  },
};

/** Lets the client react, and write in the following turn of the event loop. */
async function settle() {
  await setImmediate();
  await setImmediate();
}

class Socket extends EventEmitter {
  lines = [];
  frames = [];

  unref() {}
  setNoDelay() {}
  destroy() {}

  write(data) {
    if (typeof data === 'string') {
      queueMicrotask(() =>
        this.emit('data', accept(data, 'Lockd-Role: leader', 'Lockd-Cluster: c1')),
      );
      return;
    }
    const { opcode, payload } = clientFrame(data);
    this.frames.push({ opcode, payload });
    if (opcode === OPCODE.ping) {
      queueMicrotask(() => this.emit('data', serverFrame(OPCODE.pong, '')));
    }
    for (const line of opcode === OPCODE.text ? String(payload).trim().split('\n') : []) {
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
export function scripted(name, run, options) {
  test(name, async t => run(await Script.start(t, options)));
}

/** Replaces the clocks and the client's timers for one test. */
export class VirtualTime {
  time = 1_000_000;

  #timers = new Set();
  #originals = [];

  constructor(t) {
    this.replace(performance, 'now', () => this.time);
    this.replace(Date, 'now', () => this.time);
    this.replace(os, 'uptime', () => Math.floor(this.time / 10) / 100);
    this.replace(timers, 'setTimeout', (run, ms) => this.after(ms, run));
    this.replace(timers, 'setInterval', (run, ms) => this.every(ms, run));
    this.replace(timers, 'clearTimeout', timer => this.#timers.delete(timer));
    this.replace(timers, 'clearInterval', timer => this.#timers.delete(timer));
    t.after(() => this.restore());
  }

  /** t.mock would record a stack for each call. */
  replace(object, name, value) {
    this.#originals.unshift({ object, name, value: object[name] });
    object[name] = value;
  }

  restore() {
    for (const { object, name, value } of this.#originals) {
      object[name] = value;
    }
  }

  after(ms, run, interval = Infinity) {
    const timer = { run, due: this.time + ms, interval, ref: () => timer, unref: () => timer };
    this.#timers.add(timer);
    return timer;
  }

  every(ms, run) {
    return this.after(ms, run, ms);
  }

  /** Advances the time, and runs the timers. */
  async pass(ms) {
    await settle();
    for (let left = ms; left > 0; left -= STEP) {
      this.time += STEP;
      for (const timer of [...this.#timers]) {
        if (timer.due <= this.time && this.#timers.has(timer)) {
          timer.due = this.time + timer.interval;
          timer.run();
          await settle();
        }
      }
    }
  }
}

/** The client's TTL is 10 s, so its safety margin is 1 s. Machine time equals the local time. */
export class Script extends VirtualTime {
  client;
  connections = 0;
  /** The client's first `open`. */
  hello;
  /** Whether new connections are refused. */
  refuses = false;
  /** Whether new connections get no response. */
  hangs = false;

  #socket;

  static async start(t, options) {
    const script = new Script(t);
    script.client = new Client('192.0.2.1:1', { ttl: 10_000, ...options });
    script.replace(net, 'connect', () => script.#connect());
    track(script.client.lock('a').isLocked());
    script.hello = await script.accept();
    await script.respond(await script.next('inspect'), { lock: { holders: [] } });
    return script;
  }

  restore() {
    track(Client.coreOf(this.client).close(0)); // without waiting for unfinished work
    super.restore();
  }

  /** The latest connection. */
  get socket() {
    return this.#socket;
  }

  /** Returns a list that gets the messages of later warnings, except of earlier tests' leaks. */
  warnings() {
    const messages = [];
    this.replace(process, 'emitWarning', message => {
      if (!message.includes('garbage collected')) {
        messages.push(message);
      }
    });
    return messages;
  }

  /** Advances the time while it confirms renewals, and resolves to the client's other lines. */
  async serve(ms) {
    const others = [];
    for (let left = ms; left > 0; left -= 500) {
      await this.pass(Math.min(left, 500));
      for (const line of await this.sent()) {
        if (line.op === 'renew') {
          await this.respond(line, { last_event: 0 });
        } else {
          others.push(line);
        }
      }
    }
    return others;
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
    const frame = serverFrame(OPCODE.text, `${JSON.stringify(message)}\n`);
    this.#socket.emit('data', frame.subarray(0, 5));
    this.#socket.emit('data', frame.subarray(5));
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

  /** Starts work in one of the FORMS, which runs until its `finish` is called. */
  async begin(form, fields) {
    const work = {};
    const block = grant => new Promise(finish => Object.assign(work, { grant, finish }));
    work.outcome = track(form(this.client, block));
    const line = await this.next('acquire');
    work.id = String(line.id);
    await this.grant(line, fields);
    return work;
  }

  #connect() {
    const socket = new Socket();
    this.#socket = socket;
    this.connections++;
    if (this.hangs) {
      socket.write = () => {};
    }
    const refusal = { code: 'ECONNREFUSED' };
    queueMicrotask(() => (this.refuses ? socket.emit('error', refusal) : socket.emit('connect')));
    return socket;
  }
}
