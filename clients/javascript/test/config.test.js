import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseConfigFile } from '../src/config-file.js';
import { resolveConfig } from '../src/config.js';
import { InvalidError } from '../src/index.mjs';
import test from './timed.js';
import { directory, root } from './world.js';

const dir = directory();
const config = join(dir, 'client.json');

function addresses({ endpoints }) {
  return endpoints.map(({ address }) => address);
}

function fromFile(text, endpoints, options) {
  writeFileSync(config, text);
  return resolveConfig(endpoints, { config, ...options });
}

function withVariables(variables, action) {
  const before = process.env;
  process.env = { ...before, ...variables };
  try {
    return action();
  } finally {
    process.env = before;
  }
}

test('the reader passes the cases that all clients share', () => {
  const cases = JSON.parse(readFileSync(join(root, '../testdata/config.json'), 'utf8'));
  assert.notEqual(cases.length, 0);
  for (const { file, settings, error } of cases) {
    const parse = () => parseConfigFile('FILE', Buffer.from(file));
    if (error) {
      const isExpected = thrown =>
        thrown instanceof InvalidError &&
        thrown.message.startsWith(`FILE: ${error}`) &&
        !thrown.message.includes('SECRET');
      assert.throws(parse, isExpected, `${file}: want ${error}`);
    } else {
      assert.deepEqual(parse(), settings, file); // undefined for a node's file
    }
  }
});

test('invalid UTF-8 is rejected', () => {
  assert.throws(() => fromFile(Buffer.from('{"ca": "\xff"}', 'latin1')), /UTF-8/);
});

test('an empty file means the default endpoint', () => {
  assert.deepEqual(addresses(fromFile('')), ['127.0.0.1:7600']);
  assert.equal(fromFile('').isDefault, true);
  assert.equal(fromFile('', '127.0.0.1:7600').isDefault, false);
});

test('an IPv6 endpoint is dialed without its brackets', () => {
  const [{ host, port }] = fromFile('{"endpoints": ["[::1]:2"]}').endpoints;
  assert.deepEqual([host, port], ['::1', 2]);
});

test('file names are relative to the file', () => {
  const text = '{"ca": "a", "cert": "b/c", "key": "../d", "auth-token-file": "/t"}';
  const { ca, cert, key, authTokenFile } = fromFile(text);
  assert.deepEqual([ca, cert, key], [join(dir, 'a'), join(dir, 'b/c'), join(dir, '../d')]);
  assert.equal(authTokenFile, '/t');
});

test('unusable settings are rejected without quoting them', () => {
  const secret = `lockd_${'A'.repeat(26)}`;
  const isDiscreet = error => error instanceof InvalidError && !error.message.includes(secret);
  for (const text of ['{"cert": "a"}', 'node-id: n1']) {
    assert.throws(() => fromFile(text), isDiscreet, text);
  }
  assert.throws(() => resolveConfig(secret, {}), isDiscreet);
  assert.throws(() => resolveConfig('a:1', { authTokenFile: secret }), isDiscreet);
  assert.throws(() => resolveConfig('a:1', { ca: '-----BEGIN CERTIFICATE-----' }), /ca must be/);
});

test('options override variables, which override the file', () => {
  const text = '{"endpoints": ["file:1"], "ca": "/file-ca", "auth-token-file": "/file-token"}';
  const variables = {
    LOCKD_ENDPOINTS: 'env:1,env:2',
    LOCKD_CERT: '/env-cert',
    LOCKD_KEY: '/env-key',
  };
  withVariables(variables, () => {
    assert.deepEqual(addresses(fromFile(text)), ['env:1', 'env:2']);
    const given = fromFile(text, ['given:1'], { cert: '/cert' });
    assert.deepEqual(addresses(given), ['given:1']);
    assert.deepEqual([given.ca, given.cert, given.key], ['/file-ca', '/cert', '/env-key']);
    assert.equal(given.authTokenFile, undefined); // it would override the certificate's identity
    fromFile('not read', undefined, { ca: '/ca' });
  });
});

test('endpointsOnly comes from the option, the variable, or the file that has the endpoints', () => {
  const isSet = (variable, endpoints, options) =>
    withVariables({ LOCKD_ENDPOINTS_ONLY: variable }, () =>
      fromFile('{"endpoints": ["a:1"], "endpoints-only": true}', endpoints, options),
    ).endpointsOnly;
  assert.deepEqual([isSet(''), isSet('0'), isSet('', 'b:1')], [true, false, false]);
  assert.deepEqual(
    [isSet('True', 'b:1'), isSet('0', 'b:1', { endpointsOnly: true })],
    [true, true],
  );
  assert.throws(() => isSet('yes'), /LOCKD_ENDPOINTS_ONLY must be/);
  assert.throws(() => isSet('', 'b:1', { endpointsOnly: '0' }), /endpointsOnly must be/);
});

test('a backend and endpoints are an error, unless an argument overrides them', () => {
  withVariables({ LOCKD_BACKEND: 'local:///run/locks', LOCKD_ENDPOINTS: 'env:1' }, () => {
    assert.throws(() => resolveConfig(undefined, {}), /LOCKD_BACKEND/);
    assert.deepEqual(addresses(resolveConfig('given:1', {})), ['given:1']);
  });
  assert.deepEqual(addresses(fromFile('{"backend": "local:///run/locks"}', 'given:1')), [
    'given:1',
  ]);
});

test("LOCKD_CONFIG comes before the user's file, unless it configures a node", () => {
  mkdirSync(join(dir, 'lockd'));
  writeFileSync(join(dir, 'lockd', 'client.json'), '{"endpoints": ["user:1"]}');
  withVariables({ LOCKD_CONFIG: dir, XDG_CONFIG_HOME: dir }, () => {
    writeFileSync(config, '{"endpoints": ["named:1"]}');
    assert.deepEqual(addresses(resolveConfig(undefined, {})), ['named:1']);
    writeFileSync(config, 'node-id: n1\njoin: [a:1]');
    assert.deepEqual(addresses(resolveConfig(undefined, {})), ['user:1']);
  });
});

test('a URL selects a backend or a cluster', () => {
  for (const backend of ['rediss://:hunter2@host:6379', 'etcd://a:1,b:2', 'local:///run/locks']) {
    assert.deepEqual(resolveConfig(backend, {}), { backend });
    assert.deepEqual(fromFile(JSON.stringify({ backend })), { backend });
    assert.throws(() => resolveConfig(backend, { ca: 'ca.pem' }), /applies only to a cluster/);
  }
  assert.deepEqual(addresses(resolveConfig('lockd://a:1,b:2', {})), ['a:1', 'b:2']);
  assert.deepEqual(addresses(fromFile('{"backend": "lockd://a:1"}')), ['a:1']);
  for (const url of ['mem://hunter2', 'postgres://:hunter2@host', 'lockd://a:1?key=hunter2']) {
    const want = { name: 'UnsupportedError', message: /^(?!.*hunter2)/ };
    assert.throws(() => resolveConfig(url, {}), want);
  }
});
