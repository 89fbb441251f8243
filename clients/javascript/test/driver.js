// Lets `lockd jepsen --client` drive this package through JSON lines: see docs/reference/client-protocol.md.
import { createInterface } from 'node:readline';
import { Client, LockLostError, LockManager, LockdError, NotAcquiredError, UnavailableError } from '../src/index.js';

const features = ['shared', 'permits', 'all', 'max_hold', 'cancel', 'lost', 'inspect', 'election', 'within'];
const grants = new Map(), cancels = new Map(); // by the ID of the acquire
let client;

const print = message => process.stdout.write(`${JSON.stringify(message)}\n`);

function lockOf({ name, mode, permits, limit }, { candidate, max_hold_ms }) {
  const options = { maxHold: max_hold_ms || undefined };
  if (candidate) return client.election(name, candidate, options);
  if (mode === 'permits') return client.semaphore(name, limit, { ...options, permits });
  return mode === 'shared' ? client.rwlock(name, options).read : client.lock(name, options);
}

async function acquire(request) {
  const { id, locks: specs = [], wait_ms: wait = 0, within = [] } = request;
  const locks = specs.map(spec => lockOf(spec, request));
  const { signal } = cancels.set(id, new AbortController()).get(id);
  const options = { timeout: wait < 0 ? undefined : wait, signal, within: within.flatMap(n => grants.get(n) ?? []) };
  try {
    const grant = locks.length === 1 ? await locks[0].acquire(options)
      : await new LockManager(client).acquireAll(locks, options);
    grants.set(id, grant);
    const ended = grant.signal, notify = () => ended.reason instanceof LockLostError && print({ lost: id });
    if (ended.aborted) setImmediate(notify); else ended.addEventListener('abort', notify);
    return { ok: true, tokens: specs.map(({ name }) => String(grant.tokens[name])) };
  } catch (error) {
    if (error instanceof NotAcquiredError) return { ok: false };
    throw error;
  } finally {
    cancels.delete(id);
  }
}

/** Responds with whether the grant was still held for the action. */
async function whileHeld(id, action) {
  if (!grants.has(id)) return { ok: false };
  try {
    await action(grants.get(id));
    return { ok: true };
  } catch (error) {
    if (['lost', 'not_held', 'closed'].includes(error.code)) return { ok: false };
    throw error;
  }
}

const operations = {
  acquire,
  connect({ endpoints, ttl_ms }) {
    client = new Client(endpoints, { ttl: ttl_ms || undefined });
    return { ok: true, features };
  },
  check: ({ grant }) => whileHeld(grant, held => held.check()),
  extend: ({ grant, max_hold_ms }) => whileHeld(grant, held => held.extend(max_hold_ms)),
  release: ({ grant }) => whileHeld(grant, async held => {
    grants.delete(grant);
    if (!await held.release()) throw new UnavailableError('the release continues in the background');
  }),
  cancel({ grant }) {
    cancels.get(grant)?.abort(new LockdError('the acquire was canceled', 'canceled'));
    return { ok: true };
  },
  inspect: async ({ name }) => ({ ok: await client.lock(name).isLocked() }),
  async leader({ name }) {
    const candidate = await client.election(name, 'observer').leader();
    return candidate === null ? { ok: false } : { ok: true, candidate };
  },
  close: () => client.close().then(() => ({ ok: true })),
};

createInterface({ input: process.stdin }).on('line', async line => {
  const request = JSON.parse(line);
  if (!operations[request.op]) return print({ id: request.id, error: 'unsupported' });
  try {
    print({ id: request.id, ...await operations[request.op](request) });
  } catch (error) {
    if (!(error instanceof LockdError)) throw error;
    print({ id: request.id, error: error.constructor.codes?.[0] ?? error.code, message: error.message });
  }
}).on('close', () => {
  // The process ends by itself, as a program does that never closes its client.
  for (const controller of cancels.values()) controller.abort(new LockdError('end of input', 'canceled'));
});
