import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { inspect } from 'node:util';
import { Client, ForbiddenError, InvalidError } from '../src/index.mjs';
import { clientFor, directory, freeAddress, lockd, startNodes } from './world.js';

const dir = directory();
const file = name => join(dir, name);
const address = freeAddress();
const [host] = address.split(':');

function issue(kind, name, ...flags) {
  return lockd('cert', kind, '--out', file(name), ...flags);
}

await issue('ca', 'ca');
await issue('ca', 'other');
await issue('node', 'n0', '--ca', file('ca'), '--id', 'n0', '--host', host);
await issue('client', 'app', '--ca', file('ca'), '--name', 'app', '--endpoints', address);
const [hash] = /[0-9a-f]{64}/.exec(await lockd('token', file('token')));
const token = readFileSync(file('token'), 'utf8').trim();
const ca = file('ca/ca.pem');
writeFileSync(
  file('policy.yaml'),
  `identities:
  - {name: app, certificates: [app], tokens: ["${hash}"], rules: [{prefix: app/, rights: [acquire]}]}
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

test('the token is read for each connection, and never shown', async t => {
  const tokenFile = file('rotated');
  const client = clientFor(t, address, { ca, tokenFile });
  const lock = client.lock('app/b');
  await assert.rejects(lock.acquire(), InvalidError);
  for (const wrong of [`${token.slice(0, -4)}2222`, `${token}\n${token}`]) {
    writeFileSync(tokenFile, wrong);
    await assert.rejects(lock.acquire(), error => !inspect(error).includes(token.slice(6, 20)));
  }
  writeFileSync(tokenFile, `${token}\n`);
  const shown = inspect([client, lock, await lock.acquire()], {
    depth: Infinity,
    showHidden: true,
    getters: true,
  });
  assert.doesNotMatch(shown, /lockd_|[0-9a-f]{64}/);
});

test('a client that every node rejects fails without waiting', async t => {
  await assert.rejects(clientFor(t, address, { ca }).lock('app/c').acquire(), ForbiddenError);
  const distrustful = clientFor(t, address, { ca: file('other/ca.pem'), tokenFile: file('token') });
  await assert.rejects(distrustful.lock('app/c').acquire(), {
    name: 'ForbiddenError',
    code: 'tls',
  });
});

test('a token is not sent to another host without TLS', () => {
  for (const host of [
    '10.0.0.1',
    '127.example.com',
    '127.0.0.1.example.com',
    '127.0.0.999',
    '[::2]',
  ]) {
    assert.throws(
      () => new Client(['127.0.0.1:1', `${host}:1`], { tokenFile: file('token') }),
      InvalidError,
    );
  }
  new Client(['localhost:1', '127.1.2.3:1', '[::1]:1'], { tokenFile: file('token') });
});
