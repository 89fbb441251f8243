// How programs load the package. test/external/runtimes in the repository runs it in real frameworks.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import test from './timed.js';
import { directory, root, runProgram } from './world.js';

const require = createRequire(join(root, 'package.json'));

/** Runs code that has `Client`, may read only the package and `dir`, and prints a LockdError. */
async function runRestricted(code, dir) {
  const isStable = process.allowedNodeEnvironmentFlags.has('--permission');
  const flags = [
    isStable ? '--permission' : '--experimental-permission',
    `--allow-fs-read=${root}`,
    `--allow-fs-read=${dir}`,
  ];
  const program = `
    import { Client, LockdError } from 'lockd';
    try {
      ${code};
    } catch (error) {
      console.log(error instanceof LockdError, error.message);
    }`;
  const env = { LOCKD_CONFIG: '', XDG_CONFIG_HOME: '/hidden' };
  const { stdout } = await runProgram(program, '', { flags, env });
  return stdout;
}

test('CommonJS and ES modules get the same classes', async () => {
  for (const [specifier, entry] of [
    ['lockd', '../src/index.mjs'],
    ['lockd/node-cron', '../src/node-cron.mjs'],
    ['lockd/testing', '../src/testing.mjs'],
  ]) {
    const imported = await import(entry);
    for (const [name, value] of Object.entries(require(specifier))) {
      assert.equal(imported[name], value, name);
    }
  }
});

test('under the permission model, a client needs only the file that it is given', async () => {
  const dir = directory();
  writeFileSync(join(dir, 'client.json'), '{"endpoints": ["a:1"]}');
  assert.equal(await runRestricted(`new Client(undefined, { config: '${dir}' })`, dir), '');
});

test('under the permission model, a client with endpoints needs no file', async () => {
  assert.equal(await runRestricted("new Client('a:1')", directory()), '');
});

test('under the permission model, an error names the flag', async () => {
  const dir = directory();
  const search = await runRestricted('new Client()', dir);
  assert.match(search, /^true .*--allow-fs-read=\/hidden\/lockd\/client\.json/);
  const code = "await new Client('127.0.0.1:1', { ca: '/ca.pem' }).lock('a').acquire()";
  assert.match(await runRestricted(code, dir), /^true .*--allow-fs-read=\/ca\.pem/);
});

test('every test has a timeout', () => {
  const tests = join(root, 'test');
  const isUntimed = name => /^import .*'node:test'/m.test(readFileSync(join(tests, name), 'utf8'));
  const others = readdirSync(tests).filter(name => name !== 'timed.js');
  assert.deepEqual(others.filter(isUntimed), [], 'these must import test from timed.js');
});
