// Users' text in errors.
import assert from 'node:assert/strict';
import { errorOf } from '../src/results.js';
import { quote } from '../src/text.js';
import test from './timed.js';
import { fakeFor } from './world.js';

test('an error escapes a name', async t => {
  const name = 'größe\n\x1b\x9b\u202e\u{e0001}';
  const quoted = String.raw`"größe\n\u001b\u009b\u202e\udb40\udc01"`;
  const cluster = fakeFor(t);
  await cluster.client().lock(name).acquire();
  const acquiring = cluster.client().lock(name).acquire({ timeout: 0 });
  await assert.rejects(acquiring, ({ message }) => message.startsWith(quoted));
  assert.equal(JSON.parse(quoted), name);
});

test("an error has no control characters from a node's message", () => {
  const { message } = errorOf({ status: 'deadlock', error: 'deadlock\n  a\x1b\u202e waits' });
  assert.equal(message, 'deadlock\n  a\ufffd\ufffd waits');
});

test('only the start of a long input is quoted', () => {
  assert.equal(quote('x'.repeat(512)), `"${'x'.repeat(512)}"`);
  assert.equal(quote('x'.repeat(513)), `"${'x'.repeat(64)}"... (513 characters)`);
});
