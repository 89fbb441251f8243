import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import { configure } from '../src/config.js';
import { InvalidError } from '../src/index.js';
import { directory } from './world.js';

const dir = directory(), config = join(dir, 'client.yaml'), secret = `lockd_${'A'.repeat(26)}`;
const addresses = ({ nodes }) => nodes.map(node => node.address);

function fromFile(text, endpoints, options) {
  writeFileSync(config, text);
  return configure(endpoints, { config, ...options });
}

function withVariables(variables, action) {
  const before = process.env;
  process.env = { ...before, ...variables };
  try { return action(); } finally { process.env = before; }
}

test('endpoints can be written in each YAML style', () => {
  for (const text of [
    'endpoints: [a:1, "[::1]:2"]', "endpoints: [ 'a:1', '[::1]:2', ] # [c:3]\n", 'endpoints: a:1,[::1]:2 # c:3',
    '\uFEFF# x\r\n---\r\nendpoints: # y\r\n  - a:1\r\n\r\n  - "[::1]:2" # z\r\nca: x\r\n',
    "endpoints:\n- a:1\n- '[::1]:2'",
  ]) assert.deepEqual(addresses(fromFile(text)), ['a:1', '[::1]:2'], text);
  assert.deepEqual(addresses(fromFile('')), ['127.0.0.1:7600']);
});

test('file names are relative to the file', () => {
  const { ca, cert, key, tokenFile } = fromFile(`ca: my ca#1 # x\ncert: "a # b"\nkey: 'it''s'\ntoken-file: /t`);
  assert.deepEqual([ca, cert, key, tokenFile], [join(dir, 'my ca#1'), join(dir, 'a # b'), join(dir, "it's"), '/t']);
});

test('other files are rejected without quoting them', () => {
  for (const text of [
    secret, `${secret}: x`, `token-file: ${secret}`, `token: ${secret}`, `endpoints: [${secret}]`, 'endpoints: []',
    'endpoints:', 'endpoints: a', 'endpoints: [a:1,\n  b:2]', 'endpoints: a:1\n- b:2', 'ca: a\nca: b', 'ca: [a]', 'ca:',
    'ca: ""', 'ca: |\n  x', 'ca: &x y', 'ca: "a\\n"', 'ca: a: b', ' ca: a', 'ca: a\n---\nendpoints: a:1', 'cert: a',
    `backend: redis://:${secret}@host`, 'node-id: n1',
  ]) assert.throws(() => fromFile(text), e => e instanceof InvalidError && !e.message.includes(secret), text);
  assert.throws(() => configure('a:1', { ca: '-----BEGIN CERTIFICATE-----' }), /^InvalidError: ca must be the name/);
});

test('options override variables, which override the file', () => {
  const text = 'endpoints: file:1\nca: /file-ca\ntoken-file: /file-token';
  withVariables({ LOCKD_ENDPOINTS: 'env:1,env:2', LOCKD_CERT: '/env-cert', LOCKD_KEY: '/env-key' }, () => {
    assert.deepEqual(addresses(fromFile(text)), ['env:1', 'env:2']);
    const given = fromFile(text, ['given:1'], { cert: '/cert' }), { ca, cert, key, tokenFile } = given;
    assert.deepEqual([addresses(given), ca, cert, key], [['given:1'], '/file-ca', '/cert', '/env-key']);
    assert.equal(tokenFile, undefined); // it would override the certificate's identity
    fromFile('not read', undefined, { ca: '/ca' });
  });
});

test('another backend is an error, unless endpoints override it', () => {
  withVariables({ LOCKD_BACKEND: 'local:///run/locks', LOCKD_ENDPOINTS: 'env:1' }, () => {
    assert.throws(() => configure(), /LOCKD_BACKEND/);
    assert.deepEqual(addresses(configure('given:1')), ['given:1']);
  });
  assert.deepEqual(addresses(fromFile('backend: local:///run/locks', 'given:1')), ['given:1']);
});

test("LOCKD_CONFIG comes before the user's file, unless it configures a node", () => {
  mkdirSync(join(dir, 'lockd'));
  writeFileSync(join(dir, 'lockd', 'client.yaml'), 'endpoints: user:1');
  for (const [text, expected] of [['endpoints: named:1', 'named:1'], ['node-id: n1\njoin: [a:1]', 'user:1']]) {
    writeFileSync(config, text);
    assert.deepEqual(addresses(withVariables({ LOCKD_CONFIG: dir, XDG_CONFIG_HOME: dir }, configure)), [expected]);
  }
});
