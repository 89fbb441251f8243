import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from './timed.js';
import { freeAddress, large, root, runProgram, startNodes } from './world.js';

const GUIDE = '../../docs/guide/javascript.md';
/** Later samples use the client from the first one. */
const PRELUDE = "import { Client } from 'lockd';\nconst client = new Client();\n";

function read(name) {
  return readFileSync(join(root, name), 'utf8');
}

function samplesIn(page) {
  return [...read(page).matchAll(/^```js\n(.*?)^```/gms)].map(match => match[1]);
}

for (const page of ['README.md', GUIDE]) {
  test(`the samples in ${page} run`, large, async () => {
    const [{ address }] = await startNodes([freeAddress()]);
    // TestWorkers in examples runs the one that waits for SIGTERM.
    const samples = samplesIn(page).filter(text => !text.includes('SIGTERM'));
    assert.notEqual(samples.length, 0);
    for (const sample of samples) {
      const program = sample.includes('const client =') ? sample : PRELUDE + sample;
      const { stderr } = await runProgram(program, address);
      assert.equal(stderr, '', sample);
    }
  });
}

/** Runs the guide's sample that has a text, followed by checks. */
async function checkSample(text, checks) {
  const [{ address }] = await startNodes([freeAddress()]);
  const sample = samplesIn(GUIDE).find(each => each.includes(text));
  const program = `import assert from 'node:assert/strict';\n${PRELUDE}${sample}${checks}`;
  await runProgram(program, address);
}

test("in the guide's sample, one tenant's backlog does not delay another tenant", large, () =>
  checkSample(
    'function forTenant',
    `
    let finish;
    const finished = new Promise(resolve => (finish = resolve));
    const backlog = Array.from({ length: 30 }, () => forTenant('big', () => finished));
    const total = client.semaphore('tasks', 10);
    while ((await total.holders()).length < 2);
    assert.equal((await forTenant('small', () => total.holders())).length, 3);
    finish();
    await Promise.all(backlog);`,
  ),
);

test("the guide's request handler gives up behind a holder, and leaves nothing held", large, () =>
  checkSample(
    'function checkOut',
    `
    const statuses = [];
    const response = { sendStatus: status => statuses.push(status) };
    const handle = () => checkOut({ params: { cart: 7 } }, response);
    const lock = client.lock('cart/7');
    await lock.run(() => Promise.all([handle(), handle()]));
    await handle();
    assert.deepEqual([statuses, await lock.isLocked()], [[409, 409, 200], false]);`,
  ),
);
