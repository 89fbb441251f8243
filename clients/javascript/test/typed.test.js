// The table of typed settings that all clients share. typed_test.go of `lockd` describes it.
import assert from 'node:assert/strict';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { resolveConfig } from '../src/config.js';
import { CredentialReader } from '../src/credentials.js';
import test from './timed.js';
import { directory, root } from './world.js';

const dir = directory();

/** Writes a case's file, and returns its variables. */
function arrange({ variables, file = '', utf16, size }) {
  const name = join(dir, 'file');
  writeFileSync(name, file, utf16 ? 'utf16le' : 'utf8');
  if (size) {
    truncateSync(name, size);
  }
  const fill = value => (value === 'FILE' ? name : value.replace('DIR', dir));
  const all = Object.entries({ LOCKD_CONFIG: '/dev/null', ...variables });
  return Object.fromEntries(all.map(([key, value]) => [key, fill(value)]));
}

async function read(variables) {
  const before = process.env;
  process.env = variables;
  let config;
  try {
    config = resolveConfig(undefined, {});
  } finally {
    process.env = before;
  }
  if (config.backend) {
    return config;
  }
  const { authToken, error, cause } = await new CredentialReader(config).readCurrent();
  if (error) {
    throw new Error(error, { cause });
  }
  const endpoints = config.endpoints.map(({ address }) => address);
  return { endpoints, endpointsOnly: config.endpointsOnly, authToken };
}

test('the client passes the typed settings that all clients share', async t => {
  const cases = JSON.parse(readFileSync(join(root, '../testdata/typed.json'), 'utf8'));
  assert.notEqual(cases.length, 0);
  for (const row of cases) {
    const variables = arrange(row);
    const got = await read(variables).catch(error => error);
    const label = `${JSON.stringify(row)}: ${got.message}`;
    if (row.bridge) {
      assert.deepEqual(got, { backend: variables.LOCKD_BACKEND }, label);
    } else if (row.error) {
      assert.match(got.message ?? '', new RegExp(row.error), label);
      assert.doesNotMatch(inspect(got, { depth: null }), /SECRET/, label);
    } else {
      const { endpoints, 'endpoints-only': endpointsOnly = false, 'auth-token': authToken } = row;
      assert.deepEqual(got, { endpoints, endpointsOnly, authToken }, label);
    }
  }
  t.diagnostic(`${cases.length} typed settings`);
});
