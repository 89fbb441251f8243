import assert from 'node:assert/strict';
import { CredentialReader } from '../src/credentials.js';
import { fs, tls } from '../src/runtime.js';
import { VirtualTime, track } from './script.js';
import test from './timed.js';

/** Returns an open file with a short content. */
function opened(content) {
  const chunks = [content, ''];
  return { read: async buffer => ({ bytesRead: buffer.write(chunks.shift()) }), close() {} };
}

/** Returns a reader of one auth token, whose reads of the file the test completes. */
function start(t) {
  const time = new VirtualTime(t);
  const reads = [];
  const readFile = () => new Promise((resolve, reject) => reads.push({ resolve, reject }));
  time.replace(fs.promises, 'open', () => readFile().then(opened));
  const reader = new CredentialReader({ authTokenFile: '/token' });
  const read = async complete => {
    const outcome = track(reader.read());
    complete?.(reads.at(-1));
    await time.pass(110);
    return outcome.value.authToken ?? outcome.value.status;
  };
  return { time, read, reads, warnings: t.mock.method(process, 'emitWarning', () => {}).mock };
}

test('a stalled read occupies one thread, and delays no dial that has credentials', async t => {
  const { time, read, reads, warnings } = start(t);
  assert.deepEqual([await read(), await read(), reads.length], ['retry', 'retry', 1]);
  await read(({ resolve }) => resolve('old'));
  assert.deepEqual([await read(), await read(), reads.length], ['old', 'old', 2]);
  assert.equal(warnings.callCount(), 0);
  await time.pass(5000);
  assert.equal(warnings.callCount(), 1);
});

test('a failed read is an error only without earlier credentials', async t => {
  const { read } = start(t);
  const missing = ({ reject }) => reject(new Error('missing'));
  assert.equal(await read(missing), 'invalid');
  assert.equal(await read(({ resolve }) => resolve('old\n')), 'old');
  assert.equal(await read(missing), 'old');
  assert.equal(await read(({ resolve }) => resolve('')), 'old');
  assert.equal(await read(({ resolve }) => resolve('new')), 'new');
});

test('certificates are parsed once for each content', async t => {
  let content = 'old';
  t.mock.method(fs.promises, 'open', async () => opened(content));
  t.mock.method(tls, 'createSecureContext', ({ ca }) => ({ parsed: ca }));
  const reader = new CredentialReader({ usesTls: true, ca: '/ca' });
  const first = (await reader.readCurrent()).tls;
  assert.equal((await reader.readCurrent()).tls, first);
  content = 'new';
  assert.deepEqual((await reader.readCurrent()).tls, { parsed: 'new' });
});
