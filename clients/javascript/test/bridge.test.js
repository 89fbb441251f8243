// A backend's URL, through `lockd bridge`. test/bridge has the tests with several processes.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Client } from '../src/index.mjs';
import test from './timed.js';
import { freeAddress, runProgram, until } from './world.js';

const ACCEPT_SUFFIX = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';
const PATIENCE = 600_000;

// They outlast the tests' clients, which could not close their sessions without them.
const directories = [];
process.once('exit', () => directories.forEach(dir => rmSync(dir, { recursive: true })));

const LONG = { maxHold: 600_000 };

function directory(parent) {
  const dir = mkdtempSync(join(parent, 'lockd-'));
  directories.push(dir);
  return dir;
}

/** Makes a shell script the only program in PATH. An empty one stands for none. */
function install(script) {
  process.env.PATH = directory(tmpdir());
  const program = join(process.env.PATH, 'lockd');
  if (script === undefined) {
    symlinkSync(resolve(process.env.LOCKD), program);
  } else if (script) {
    writeFileSync(program, `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  }
}

function clientOf(t, url, timeout = PATIENCE) {
  const client = new Client(url, { ttl: PATIENCE, timeout });
  t.after(() => client.close());
  return client;
}

test('a value needs consent to its loss', async t => {
  const url = `local://${directory('/dev/shm')}`;
  install();
  const client = clientOf(t, url);
  await client.lock('a').run(async grant => {
    const refusal = { code: 'unsupported', message: /DataDir.*ephemeral: true/ };
    await assert.rejects(grant.store('refused'), refusal);
    await assert.rejects(grant.store('refused', 'a'), refusal);
    await grant.store('');
  });
  await client.election('b', 'me').run(grant => grant.store('address'));
  const accepting = clientOf(t, `${url}?ephemeral=true`);
  await accepting.lock('a').run(grant => grant.store('accepted'));
});

test('local:// hands a lock to another client', async t => {
  const url = `local://${directory('/dev/shm')}?ephemeral=true`;
  install();
  const [web, worker] = [clientOf(t, url), clientOf(t, url)];
  const ticket = await web.lock('a').run(grant => grant.detach({ maxHold: PATIENCE }));
  await web.close();
  assert.equal(await worker.lock('a').tryAcquire(), null);
  await worker.resume(ticket).run(() => {});
  await assert.rejects(worker.resume(ticket).acquire(), { name: 'HoldEndedError' });
  await worker.lock('a').run(() => {}, { timeout: 0 });
});

/** Resolves to a detached lock in a new directory, which is at feature level 2. */
async function detachedAtLevel2(t) {
  const url = `local://${directory('/dev/shm')}?ephemeral=true`;
  install();
  const client = clientOf(t, url);
  const lock = client.lock('a');
  return { url, client, lock, ticket: await lock.run(grant => grant.detach(LONG)) };
}

// fault:javascript-finish-needs-level-3
test('feature level 2 discards a ticket, unobserved', async t => {
  const { url, lock, ticket } = await detachedAtLevel2(t);
  const reports = [];
  const client = new Client(url, { timeout: PATIENCE, onReport: report => reports.push(report) });
  t.after(() => client.close());
  await assert.doesNotReject(client.discard(ticket));
  assert.equal(await lock.isLocked(), false);
  await client.discard(ticket);
  assert.deepEqual(reports, []);

  const failure = new Error('the broker is down');
  await assert.rejects(
    lock.run(grant => grant.handOff(() => Promise.reject(failure), LONG)),
    failure,
  );
  assert.equal(await lock.isLocked(), false);
});

// fault:javascript-close-drops-finish
test('at feature level 2, a discard and its close wait for the worker', async t => {
  const { url, client, lock, ticket } = await detachedAtLevel2(t);
  const discarder = clientOf(t, url);
  const failure = new Error('the export failed');
  let closed;
  const work = client.resume(ticket).run(async grant => {
    await assert.rejects(discarder.discard(ticket, { timeout: 300 }), { name: 'UnavailableError' });
    closed = discarder.close();
    await grant.store('still mine');
    throw failure;
  });
  await assert.rejects(work, failure);
  await assert.doesNotReject(closed);
  assert.equal(await lock.isLocked(), false);
});

test('feature level 2 refuses only what is new, until it is raised', async t => {
  const { url, client, ticket } = await detachedAtLevel2(t);
  const refusal = { name: 'UnsupportedError', message: /level=3/ };
  await client.rwlock('b').read.run(grant => assert.rejects(grant.detach(LONG), refusal));
  await assert.rejects(client.resume(ticket, LONG).acquire(), refusal);
  const grant = await client.resume(ticket).acquire();
  await assert.rejects(grant.handOff(assert.fail, LONG), refusal);
  grant.check();
  await client.close();

  const raised = clientOf(t, `${url}&level=3`);
  const next = await raised.resume(ticket, LONG).run(stage => stage.handOff(String, LONG));
  await raised.discard(next);
  assert.equal(await raised.lock('a').isLocked(), false);
});

test('a closed client ends its bridge', async t => {
  const dir = directory('/dev/shm');
  install(`${resolve(process.env.LOCKD)} bridge && echo '{"warning":"ended"}'`);
  const client = clientOf(t, `local://${dir}`);
  await client.lock('a').run(grant => grant.store('value', { ephemeral: true }));
  assert.equal((await client.lock('a').load()).value, 'value');
  let hasEnded = false;
  process.on('warning', ({ message }) => (hasEnded ||= message === 'ended'));
  await client.close();
  await until(() => hasEnded);
});

test('a worker that never closes its client leaves no zombie', async t => {
  install();
  const url = `local://${directory('/dev/shm')}`;
  const { stdout } = await runProgram(`
    import { once } from 'node:events';
    import { readdirSync, readFileSync } from 'node:fs';
    import { Worker } from 'node:worker_threads';
    const source = "new (require('./src').Client)('${url}').lock('a').acquire()";
    await once(new Worker(source, { eval: true, execArgv: [] }), 'exit');
    for (const pid of readdirSync('/proc').filter(Number)) {
      try {
        const stat = readFileSync('/proc/' + pid + '/stat', 'utf8');
        console.log(stat.match('[(]lockd[)] . ' + process.pid + ' ')[0]);
      } catch {} // not a bridge of this process
    }`);
  assert.equal(stdout, '');
});

test('a crash at startup is temporary', async t => {
  install('echo fatal error >&2; exit 2');
  const acquire = clientOf(t, 'local:///run/locks', 1000).lock('a').acquire({ timeout: 1000 });
  await assert.rejects(acquire, { name: 'UnavailableError' });
});

test('a missing or old program is an error', async t => {
  for (const [script, message] of [
    ['', /needs the program lockd/],
    ['echo unknown command >&2', /is no bridge.*unknown command/],
  ]) {
    install(script);
    const acquire = clientOf(t, 'local:///run/locks').lock('a').acquire();
    await assert.rejects(acquire, { name: 'UnsupportedError', message });
  }
});

// fault:javascript-trusts-any-bridge
test("another program at the bridge's port gets no session", async t => {
  const impostor = createServer().listen(0, '127.0.0.1');
  t.after(() => impostor.close());
  await once(impostor, 'listening');
  const hello = { port: impostor.address().port, auth_token: 'token', proof: 'proof' };
  install(`echo '${JSON.stringify(hello)}'; read url; read end`);
  const lock = clientOf(t, 'local:///run/locks').lock('a');
  lock.acquire().catch(() => {}); // until the client is closed
  const [socket] = await once(impostor, 'connection');
  impostor.on('connection', later => later.destroy());
  const [, key] = /Key: (\S+)/.exec(await once(socket, 'data'));
  const accept = createHash('sha1').update(`${key}${ACCEPT_SUFFIX}`).digest('base64');
  socket.write(`HTTP/1.1 101 OK\r\nSec-WebSocket-Accept: ${accept}\r\n\r\n`);
  const [frame] = await once(socket, 'data');
  socket.destroy();
  assert.equal(frame[0], 0x88, 'the client must close the connection');
});

test('errors name the backend and its last response, but no password', async t => {
  install();
  await assert.rejects(clientOf(t, 'redis://:hunter2@host?mode=wrong').lock('a').acquire(), {
    name: 'InvalidError',
    message: /^(?!.*hunter2).*mode/,
  });
  const url = `redis://${freeAddress()}`;
  await assert.rejects(clientOf(t, url).job('a', {}, () => {})(), {
    name: 'UnsupportedError',
    message: /"redis" does not support jobs/,
  });
  const lock = clientOf(t, url, 500).lock('a');
  const failure = () => lock.tryAcquire().catch(error => error.message);
  await until(async () => /bridge to redis: .*connection refused/.test(await failure()));
});
