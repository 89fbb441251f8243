import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from './timed.js';
import { freeAddress, large, root, runProgram, startNodes } from './world.js';
import api from '../src/index.js';
import testing from '../src/testing.js';

const GUIDE = '../../docs/guide/javascript.md';
const REFERENCE = '../../docs/reference/libraries.md';
/** Later samples use the client from the first one. */
const PRELUDE = "import { Client } from 'lockd';\nconst client = new Client();\n";
const hasUsing = Number.parseInt(process.versions.node) >= 24;

function read(name) {
  return readFileSync(join(root, name), 'utf8');
}

for (const page of ['README.md', GUIDE, REFERENCE]) {
  test(`the samples in ${page} run`, large, async () => {
    const [{ address }] = await startNodes([freeAddress()]);
    const samples = [...read(page).matchAll(/^```js\n(.*?)^```/gms)].map(match => match[1]);
    assert.notEqual(samples.length, 0);
    for (const sample of samples.filter(text => hasUsing || !text.includes('await using'))) {
      const program = sample.includes('const client =') ? sample : PRELUDE + sample;
      const { stderr } = await runProgram(program, address);
      assert.equal(stderr, '', sample);
    }
  });
}

test('the reference covers every export', () => {
  const reference = read(REFERENCE);
  for (const name of Object.keys({ ...api, ...testing })) {
    assert.ok(reference.includes(name), name);
  }
});
