import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Client, ForbiddenError, InvalidError } from '../src/index.mjs';
import { dns, fs, timers } from '../src/runtime.js';
import test from './timed.js';
import { clientFor, directory, freeAddress, lockd, startNodes, until } from './world.js';

const dir = directory();
const file = name => join(dir, name);
const address = freeAddress();
const [host] = address.split(':');

function issue(kind, name, ...flags) {
  return lockd('cert', kind, '--out', file(name), ...flags);
}

await issue('ca', 'ca');
await issue('ca', 'other');
await issue('node', 'n0', '--ca', file('ca'), '--id', 'n0', '--host', host, '--host', 'lockd.test');
await issue('client', 'app', '--ca', file('ca'), '--name', 'app', '--endpoints', address);
const [hash] = /[0-9a-f]{64}/.exec(await lockd('auth-token', file('token')));
const token = readFileSync(file('token'), 'utf8').trim();
const ca = file('ca/ca.pem');
writeFileSync(
  file('policy.yaml'),
  `identities:
  - {name: app, certificates: [app], auth-tokens: ["${hash}"], rules: [{prefix: app/, rights: [acquire]}]}
`,
);
await startNodes(
  [address],
  '--policy',
  file('policy.yaml'),
  '--tls-ca',
  ca,
  '--tls-cert',
  file('n0/cert.pem'),
  '--tls-key',
  file('n0/key.pem'),
);

test('the configuration from lockd cert works, within the policy', async t => {
  const client = clientFor(t, undefined, { config: file('app') });
  const grant = await client.lock('app/a').acquire();
  await assert.rejects(client.lock('other').acquire(), ForbiddenError);
  await grant.release();
});

test('the auth token is read for each dial, and never shown', async t => {
  const authTokenFile = file('rotated');
  const client = clientFor(t, address, { ca, authTokenFile });
  const lock = client.lock('app/b');
  await assert.rejects(lock.acquire(), InvalidError);
  for (const wrong of [`${token.slice(0, -4)}2222`, `${token}\n${token}`]) {
    writeFileSync(authTokenFile, wrong);
    await assert.rejects(lock.acquire(), error => !inspect(error).includes(token.slice(6, 20)));
  }
  writeFileSync(authTokenFile, `${token}\n`);
  const shown = inspect([client, lock, await lock.acquire()], {
    depth: Infinity,
    showHidden: true,
    getters: true,
  });
  assert.doesNotMatch(shown, /lockd_|[0-9a-f]{64}/);
});

test('a refusal of old credentials is not final while the new ones are being read', async t => {
  const authTokenFile = file('slow');
  writeFileSync(authTokenFile, `${token.slice(0, -4)}2222`);
  const lock = clientFor(t, address, { ca, authTokenFile }).lock('app/h');
  await assert.rejects(lock.acquire(), ForbiddenError);
  writeFileSync(authTokenFile, token);
  const { open } = fs.promises;
  t.mock.method(fs.promises, 'open', (...args) => sleep(500).then(() => open(...args)));
  await lock.acquire();
});

test('a client that every node rejects fails without waiting', async t => {
  await assert.rejects(clientFor(t, address, { ca }).lock('app/c').acquire(), ForbiddenError);
  const distrustful = clientFor(t, address, {
    ca: file('other/ca.pem'),
    authTokenFile: file('token'),
  });
  await assert.rejects(distrustful.lock('app/c').acquire(), {
    name: 'ForbiddenError',
    code: 'tls',
  });
});

test('the certificate must have the name of the endpoint, not only its address', async t => {
  t.mock.method(dns, 'lookup', (_name, _options, done) => done(null, [{ address: host }]));
  const lockAt = name =>
    clientFor(t, address.replace(host, name), { ca, authTokenFile: file('token') }).lock('app/g');
  await assert.rejects(lockAt('other.test').acquire(), { code: 'tls' });
  await lockAt('lockd.test').acquire();
});

test('a fleet key alone names the command that issues files', t => {
  const refusal = { name: 'InvalidError', message: /lockd cert client/ };
  writeFileSync(file('keyed.json'), '{"fleet-key-file": "key"}');
  assert.throws(() => new Client(address, { config: file('keyed.json') }), refusal);
  for (const variable of ['LOCKD_FLEET_KEY', 'LOCKD_FLEET_KEY_FILE']) {
    process.env[variable] = 'key';
    try {
      assert.throws(() => new Client(address), refusal);
      clientFor(t, address, { ca }); // with files, the key does not matter
    } finally {
      delete process.env[variable];
    }
  }
});

test('a replica that is Alone without a Key says what to set', async t => {
  const alone = freeAddress();
  // The replica draws a key of this form.
  writeFileSync(file('unshared.key'), `lockd: Alone without a Key${'x'.repeat(32)}`);
  await startNodes([alone], '--fleet-key-file', file('unshared.key'));
  for (const options of [{}, { ca, cert: file('app/cert.pem'), key: file('app/key.pem') }]) {
    await assert.rejects(clientFor(t, alone, options).lock('a').acquire(), {
      name: 'ForbiddenError',
      message: /^(?!.*(another CA|LOCKD_CA)).*Alone and has no Key.*set Key/,
    });
  }
  const distrustful = clientFor(t, address, { ca: file('other/ca.pem') });
  await assert.rejects(distrustful.lock('a').acquire(), { message: /^(?!.*Alone).*another CA/ });
});

test('an auth token is not sent to another host without TLS', () => {
  for (const host of [
    '10.0.0.1',
    '127.example.com',
    '127.0.0.1.example.com',
    '127.0.0.999',
    '[::2]',
  ]) {
    assert.throws(
      () => new Client(['127.0.0.1:1', `${host}:1`], { authTokenFile: file('token') }),
      InvalidError,
    );
  }
  new Client(['localhost:1', '127.1.2.3:1', '[::1]:1'], { authTokenFile: file('token') });
});

const DAY = 86_400_000;

test('a running client warns about its certificate, and presents its renewal', async t => {
  const flags = ['--ca', file('ca'), '--name', 'ending', '--endpoints', address];
  await issue('client', 'ending', ...flags, '--days', '60');
  await issue('client', 'renewed', ...flags);
  const start = Date.now();
  let age = 41;
  t.mock.method(Date, 'now', () => start + age * DAY);
  const warnings = t.mock.method(process, 'emitWarning', () => {}).mock;
  const intervals = t.mock.method(timers, 'setInterval').mock;
  const [cert, key] = [file('ending/cert.pem'), file('ending/key.pem')];
  const client = clientFor(t, address, { ca, cert, key, authTokenFile: file('token') });
  const grant = await client.lock('app/d').acquire();
  t.after(() => grant); // the collection of a grant would be a warning too
  await until(() => warnings.callCount() > 0);
  assert.match(warnings.calls[0].arguments[0], /^the certificate of this client expires at 20/);
  const [recheck] = intervals.calls.findLast(call => call.arguments[1] === 60_000).arguments;
  const countAt = async days => {
    age = days;
    await recheck();
    return warnings.callCount();
  };
  const counts = [];
  for (const days of [42, 54, 55, 59.5, 61, 39]) {
    counts.push(await countAt(days));
  }
  assert.deepEqual(counts, [1, 2, 2, 3, 4, 4]);

  cpSync(file('renewed'), file('ending'), { recursive: true });
  assert.equal(await countAt(334), 4);
  await until(async () => (await earliestExpiry()) > start + 300 * DAY);

  age = 3640;
  await clientFor(t, address, { ca, authTokenFile: file('token') })
    .lock('app/e')
    .acquire();
  const isAboutCa = call => /^the CA certificate .* expires/.test(call.arguments[0]);
  await until(() => warnings.calls.some(isAboutCa));
});

test('a stalled disk blocks only one check of the certificate', async t => {
  const stalled = t.mock.method(fs.promises, 'stat', () => new Promise(() => {})).mock;
  const intervals = t.mock.method(timers, 'setInterval').mock;
  const client = clientFor(t, undefined, { config: file('app') });
  const grant = await client.lock('app/f').acquire();
  const blocking = t.mock.method(fs, 'openSync').mock;
  const [recheck] = intervals.calls.findLast(call => call.arguments[1] === 60_000).arguments;
  recheck();
  recheck();
  await grant.release();
  assert.equal(blocking.callCount(), 0);
  assert.equal(stalled.callCount(), 1);
});

async function earliestExpiry() {
  const options = { ca: readFileSync(ca), headers: { authorization: `Bearer ${token}` } };
  const [response] = await once(get(`https://${address}/metrics`, options), 'response');
  return 1000 * /^lockd_client_certificate_expiry\S+ (.+)/m.exec(await text(response))[1];
}
