import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'node:test';
import * as api from '../src/index.js';
import { freeAddress, large, root, runProgram, startNodes } from './world.js';

const read = name => readFileSync(join(root, name), 'utf8');
const hasUsing = Number.parseInt(process.versions.node) >= 24;

for (const page of ['README.md', '../../docs/guide/javascript.md']) {
  test(`the samples in ${page} run`, large, async () => {
    const [{ address }] = await startNodes([freeAddress()]);
    const samples = [...read(page).matchAll(/^```js\n(.*?)^```/gms)].map(match => match[1]);
    assert.notEqual(samples.length, 0);
    // Later samples use the client from the first one.
    const start = "import { Client } from 'lockd';\nconst client = new Client();\n";
    for (const sample of samples.filter(text => hasUsing || !text.includes('await using'))) {
      const { stderr } = await runProgram(sample.includes('new Client') ? sample : start + sample, address);
      assert.equal(stderr, '', sample);
    }
  });
}

test('the types and the page cover every export', () => {
  const declared = [...read('src/index.d.ts').matchAll(/^export class (\w+)/gm)].map(match => match[1]);
  assert.deepEqual(declared.sort(), Object.keys(api).sort());
  for (const name of declared) assert.ok(read('../../docs/guide/javascript.md').includes(name), name);
});
