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
import { Client } from '../src/index.js';

const PATIENCE = 120_000; // it outlasts a stall of the host
const binary = process.env.LOCKD;
assert.ok(binary, 'set LOCKD to the path of the lockd binary');

export const short = Boolean(process.env.TEST_SHORT); // as go test -short
export const large = { skip: short && 'large test: run without TEST_SHORT' };

export const root = fileURLToPath(new URL('..', import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), 'lockd-js-'));
export const directory = () => mkdtempSync(join(scratch, 'd'));

// The user's own configuration must not reach the tests.
for (const name of Object.keys(process.env)) if (name.startsWith('LOCKD_')) delete process.env[name];
process.env.LOCKD_CONFIG = '/dev/null';

const children = new Set();
process.on('exit', () => {
  children.forEach(child => child.kill('SIGKILL'));
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
});

process.on('SIGTERM', () => process.exit(1));

export const lockd = async (...args) => (await promisify(execFile)(binary, args)).stdout;

/** Returns an address that no other test uses: all of 127/8 is loopback on Linux. */
export const freeAddress = () => `127.${randomInt(1, 255)}.${randomInt(256)}.${randomInt(1, 255)}:17600`;

/** Starts a cluster. It runs until the test process exits. */
export function startNodes(addresses, ...flags) {
  return Promise.all(addresses.map(async (address, i) => {
    const child = spawn(binary, ['serve', '--node-id', `n${i}`, '--data-dir', directory(), '--listen', address,
      '--join', addresses.join(), '--bootstrap-expect', addresses.length, '--no-gossip', ...flags]);
    children.add(child);
    let log = '';
    child.stderr.on('data', text => { log += text; });
    for await (const line of createInterface({ input: child.stdout })) {
      if (!line.startsWith('ready ')) continue;
      [child, child.stdout, child.stderr].forEach(handle => handle.unref());
      return { address, kill: signal => child.kill(signal), pause: () => pause(child) };
    }
    assert.fail(`the node exited:\n${log}`);
  }));
}

/** Stops a process and waits for all its threads, which can still respond after kill has returned. */
async function pause(child) {
  const threads = `/proc/${child.pid}/task`;
  const isStopped = id => {
    try {
      return /^State:\s+T/m.test(readFileSync(`${threads}/${id}/status`, 'utf8'));
    } catch (error) {
      if (error.code === 'ENOENT' || error.code === 'ESRCH') return true; // the thread has exited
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

/** Resolves to the condition's first truthy value. */
export async function until(condition) {
  for (const deadline = performance.now() + PATIENCE; performance.now() < deadline; await sleep(10)) {
    const value = await condition();
    if (value) return value;
  }
  assert.fail(`never true: ${condition}`);
}

/** Calls the HTTP API, and retries while there is no leader. It avoids fetch, which can hang in Node 20. */
const call = (address, path, method, body) => until(async () => {
  const [host, port] = address.split(':'), headers = { 'Content-Type': 'application/json' };
  const request = http.request({ host, port, path: `/v1/${path}`, method, headers, agent: false });
  const [response] = await once(request.end(body), 'response'), result = await json(response);
  return response.statusCode !== 503 && result;
});

export const show = (address, name) => call(address, `locks/${encodeURIComponent(name)}`, 'GET');
export const post = (address, path) => call(address, path, 'POST', '{}');
export const untilWaiters = (address, name, n) => until(async () => (await show(address, name)).waiters.length === n);

export const blockEventLoop = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** Runs a module that can import 'lockd', and resolves to its output once it has exited. */
export async function runProgram(source, address) {
  const options = { cwd: root, env: { ...process.env, LOCKD_ENDPOINTS: address } };
  return promisify(execFile)(process.execPath, ['--input-type=module', '-e', source], options);
}

/** Forwards to a node. While muted, it drops what the node sends. rewrite edits the requests. */
export async function startProxy(target, rewrite = text => text) {
  const [host, port] = target.split(':'), sockets = new Set();
  const proxy = { connections: 0, muted: false, cut: () => sockets.forEach(socket => socket.destroy()) };
  const server = net.createServer({ noDelay: true }, client => {
    const node = net.connect({ host, port, noDelay: true });
    proxy.connections++;
    for (const [socket, other] of [[client, node], [node, client]]) {
      sockets.add(socket.unref().on('error', () => {}).on('close', () => other.end()));
    }
    client.setEncoding('utf8').on('data', text => node.write(rewrite(text)));
    node.on('data', data => (proxy.muted ? node.removeAllListeners('data') : client.write(data)));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return Object.assign(proxy, { address: `127.0.0.1:${server.address().port}` });
}
