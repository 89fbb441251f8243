// Real nodes from the binary in $LOCKD, and a proxy that breaks connections to them.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import './isolate.js';
import { Client } from '../src/index.mjs';
import { FakeCluster } from '../src/testing.mjs';

/** It outlasts a stall of the host. */
const PATIENCE = 120_000;

const binary = process.env.LOCKD;
assert.ok(binary, 'set LOCKD to the path of the lockd binary');

/** As go test -short. */
export const short = Boolean(process.env.TEST_SHORT);
/** The options of a test that scales itself with `short`, and of one that is skipped then. */
export const sized = { isSized: true };
export const large = { ...sized, skip: short && 'large test: run without TEST_SHORT' };
export const root = fileURLToPath(new URL('..', import.meta.url));

const execute = promisify(execFile);
const scratch = mkdtempSync(join(tmpdir(), 'lockd-js-'));
const children = new Set();

process.on('SIGTERM', () => process.exit(1));
process.on('exit', () => {
  children.forEach(child => child.kill('SIGKILL'));
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});

export function directory() {
  return mkdtempSync(join(scratch, 'd'));
}

/** Runs a lockd command, and resolves to its output. */
export async function lockd(...args) {
  const { stdout } = await execute(binary, args);
  return stdout;
}

/** Returns an address that no other test uses: all of 127/8 is loopback on Linux. */
export function freeAddress() {
  return `127.${randomInt(1, 255)}.${randomInt(256)}.${randomInt(1, 255)}:17600`;
}

/** Starts a cluster. It runs until the test process exits. */
export function startNodes(addresses, ...flags) {
  const shared = ['--join', addresses.join(), '--bootstrap-expect', addresses.length];
  shared.push('--bootstrap-wait', '1ms');
  return Promise.all(
    addresses.map((address, i) => startNode(address, ['--node-id', `n${i}`, ...shared, ...flags])),
  );
}

async function startNode(address, flags) {
  const child = spawn(binary, ['serve', '--data-dir', directory(), '--listen', address, ...flags]);
  children.add(child);
  let log = '';
  child.stderr.on('data', text => {
    log += text;
  });
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.startsWith('ready ')) {
      [child, child.stdout, child.stderr].forEach(handle => handle.unref());
      return { address, kill: signal => child.kill(signal), pause: () => pause(child) };
    }
  }
  assert.fail(`the node exited:\n${log}`);
}

/** Stops a process and waits for all its threads, which can still respond after kill returns. */
async function pause(child) {
  const threads = `/proc/${child.pid}/task`;
  const isStopped = id => {
    try {
      return /^State:\s+T/m.test(readFileSync(`${threads}/${id}/status`, 'utf8'));
    } catch (error) {
      if (error.code === 'ENOENT' || error.code === 'ESRCH') {
        return true; // the thread has exited
      }
      throw error;
    }
  };
  child.kill('SIGSTOP');
  await until(() => readdirSync(threads).every(isStopped));
}

/** Returns a client for one test. */
export function clientFor(t, endpoints, options) {
  const client = new Client(endpoints, { ttl: PATIENCE, timeout: PATIENCE, ...options });
  t.after(() => client.close());
  return client;
}

/** Returns a fake cluster for one test. An open one would also serve the next test's clients. */
export function fakeFor(t) {
  const cluster = new FakeCluster();
  t.after(() => cluster.close());
  return cluster;
}

/** Returns a list that gets the messages of one test's warnings, except of earlier tests' leaks. */
export function warningsOf(t) {
  const messages = [];
  t.mock.method(process, 'emitWarning', message => {
    if (!message.includes('garbage collected')) {
      messages.push(message);
    }
  });
  return messages;
}

/** Resolves to the condition's first truthy value. */
export async function until(condition) {
  const deadline = performance.now() + PATIENCE;
  while (performance.now() < deadline) {
    const value = await condition();
    if (value) {
      return value;
    }
    await sleep(10);
  }
  assert.fail(`never true: ${condition}`);
}

/** Calls the HTTP API, and retries while there is no leader. */
function call(address, path, method, body) {
  const [host, port] = address.split(':');
  const headers = { 'Content-Type': 'application/json' };
  return until(async () => {
    const request = http.request({
      host,
      port,
      path: `/v1/${path}`,
      method,
      headers,
      agent: false,
    });
    const [response] = await once(request.end(body), 'response');
    const result = await json(response);
    return response.statusCode !== 503 && result;
  });
}

export function show(address, name) {
  return call(address, `locks/${encodeURIComponent(name)}`, 'GET');
}

export function get(address, path) {
  return call(address, path, 'GET');
}

export function post(address, path) {
  return call(address, path, 'POST', '{}');
}

export function untilWaiters(address, name, count) {
  return until(async () => (await show(address, name)).waiters.length === count);
}

export function blockEventLoop(ms) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Runs a module that can import 'lockd', and resolves to its output once it has exited. */
export function runProgram(source, address, { flags = [], env } = {}) {
  const options = { cwd: root, env: { ...process.env, LOCKD_ENDPOINTS: address, ...env } };
  return execute(process.execPath, [...flags, '--input-type=module', '-e', source], options);
}

/**
 * Forwards to a node. While muted, it drops what the node sends. `rewrite` edits the requests. It
 * hides the node's own address, or clients would go around it.
 */
export async function startProxy(target, rewrite = text => text) {
  const [host, port] = target.split(':');
  const sockets = new Set();
  const proxy = {
    address: '',
    connections: 0,
    muted: false,
    cut: () => sockets.forEach(socket => socket.destroy()),
  };
  const pair = (socket, other) => {
    sockets.add(socket);
    socket.unref();
    socket.on('error', () => {});
    socket.on('close', () => other.end());
  };
  const server = net.createServer({ noDelay: true }, client => {
    const node = net.connect({ host, port, noDelay: true });
    proxy.connections++;
    pair(client, node);
    pair(node, client);
    client.setEncoding('latin1');
    client.on('data', text => node.write(rewrite(text), 'latin1'));
    node.on('data', data => {
      if (proxy.muted) {
        node.removeAllListeners('data'); // a stream cannot continue after a gap
      } else {
        client.write(data.toString('latin1').replace(/^Lockd-Members:.*\r\n/m, ''), 'latin1');
      }
    });
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  proxy.address = `127.0.0.1:${server.address().port}`;
  return proxy;
}
