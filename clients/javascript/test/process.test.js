// What needs a process of its own: the exit, the garbage collector and copies of the package.
import assert from 'node:assert/strict';
import test from './timed.js';
import { freeAddress, runProgram, show, startNodes, until } from './world.js';

const [{ address }] = await startNodes([freeAddress()]);

/** Runs a program that has a `lock`, and resolves to its output once the lock is free. */
async function outputOf(name, source, options) {
  const program = `
    import { once } from 'node:events';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { Client } from 'lockd';
    const lock = new Client(undefined, { ttl: 600_000, timeout: 600_000 }).lock('${name}');
    ${source}`;
  const { stdout } = await runProgram(program, address, options);
  await until(async () => (await show(address, name)).holders.length === 0);
  return stdout;
}

test('the exit releases the lock of work that can never return', async () => {
  await outputOf('stuck', 'lock.run(() => new Promise(() => {}));');
});

test('the exit lets work stop under its lock, and ends a loop around it', async () => {
  const source = `
    async function work(grant) {
      await once(grant.signal, 'abort');
      console.log(await lock.isLocked());
    }
    const loop = () => lock.run(work).then(loop);
    loop().catch(error => console.log(error.code));`;
  assert.equal(await outputOf('loop', source), 'true\nclosed\n');
});

test('another beforeExit listener can still use a grant', async () => {
  const source = `
    const grant = await lock.acquire();
    process.once('beforeExit', () => grant.store('last').then(() => console.log('stored')));`;
  assert.equal(await outputOf('listener', source), 'stored\n');
});

test('only a grant that is dropped unreleased causes a warning, and it stays held', async () => {
  const source = `
    const warnings = [];
    process.on('warning', ({ message }) => warnings.push(message));
    await lock.acquire().then(grant => sleep(100).then(() => grant.release()));
    await lock.acquire().then(() => {});
    while (warnings.length === 0) {
      gc();
      await sleep(50);
    }
    console.log(await lock.isLocked(), warnings.length, warnings[0]);`;
  const output = await outputOf('leak', source, { flags: ['--expose-gc'] });
  assert.match(output, /^true 1 the grant of "leak" was garbage collected/);
});

test('another copy of the package recognizes the errors, and its fake serves', async () => {
  const source = `
    const require = (await import('node:module')).createRequire(process.cwd() + '/');
    Object.keys(require.cache).forEach(file => delete require.cache[file]);
    const { LockdError, LockLostError, NotAcquiredError, Client: Other } = require('lockd');
    const { FakeCluster } = require('lockd/testing');
    class Own extends NotAcquiredError {}
    await new FakeCluster().client().lock('copy').acquire();
    const error = await lock.acquire({ timeout: 0 }).catch(error => error);
    console.log(Other !== Client, new Own('') instanceof Own, null instanceof LockdError);
    const kinds = [LockdError, NotAcquiredError, LockLostError, Own];
    console.log(...kinds.map(kind => error instanceof kind));`;
  assert.equal(await outputOf('copy', source), 'true true false\ntrue true false false\n');
});
