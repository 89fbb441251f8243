// Lets `lockd-jepsen client` drive this package through JSON lines: see "Write a driver" in
// test/conformance/PROTOCOL.md.
import { AsyncLocalStorage } from 'node:async_hooks';
import dns from 'node:dns';
import { createInterface } from 'node:readline';
import {
  Client,
  ClosedError,
  InvalidError,
  LockLostError,
  LockdError,
  NotAcquiredError,
  NotHeldError,
  NotRunError,
  UnsupportedError,
} from '../src/index.mjs';
import { FakeCluster } from '../src/testing.mjs';
import { perform } from './callers.js';

const FEATURES = [
  'blocker',
  'all',
  'background_release',
  'fleet',
  'block',
  'callers',
  'cancel',
  'detach',
  'election',
  'hosts',
  'inspect',
  'javascript',
  'job_arguments',
  'jobs',
  'lost',
  'max_hold',
  'min_hold',
  'note',
  'passed',
  'permits',
  'shared',
  'untyped_names',
  'values',
  'wanted',
  'within',
  'work',
];

/** Clients by their number. */
const clients = new Map();
/** Grants, and the AbortControllers of unfinished acquires, by the ID of the acquire. */
const grants = new Map();
const cancels = new Map();
/** The running functions of jobs and of `run`, by the ID of the acquire. */
const runs = new Map();
let fakeCluster;

/** The last request that has set `hosts` and `lookup_ms`. */
let resolver = {};
const systemLookup = dns.lookup;

/** Stands in for the system's resolver, for the names that the suite gives it. */
dns.lookup = (host, options, callback) => {
  const addresses = resolver.hosts?.[host]?.map(address => ({ address, family: 4 }));
  if (!addresses) {
    systemLookup(host, options, callback);
    return;
  }
  const answer = () => {
    if (addresses.length === 0) {
      callback(Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' }));
    } else if (options.all) {
      callback(null, addresses);
    } else {
      callback(null, addresses[0].address, addresses[0].family);
    }
  };
  setTimeout(answer, resolver.lookup_ms ?? 0).unref();
};

function print(message) {
  process.stdout.write(`${JSON.stringify(message)}\n`);
}

/** Prints a notification when the signal aborts, but not before the current response. */
function onAbort(signal, notify) {
  if (signal.aborted) {
    setImmediate(notify);
  } else {
    signal.addEventListener('abort', notify);
  }
}

function optionsOf({ max_hold_ms: maxHold, min_hold_ms: minHold, who, why }) {
  return { maxHold: maxHold || undefined, minHold, who, why };
}

function timeoutOf(wait) {
  return wait > 0 ? wait : undefined;
}

function lockOf(client, { name, mode, permits, limit }, request) {
  const options = optionsOf(request);
  if (request.candidate) {
    const { maxHold, minHold } = options;
    return client.election(name, request.candidate, { maxHold, minHold });
  }
  switch (mode) {
    case 'permits':
      return client.semaphore(name, limit, { ...options, permits });
    case 'shared':
      return client.rwlock(name, options).read;
    default:
      return client.lock(name, options);
  }
}

/** Returns the response to a granted acquire. */
function deliver({ id, locks: specs, ticket }, grant) {
  grants.set(id, grant);
  const { signal, tokens } = grant;
  onAbort(signal, () => {
    if (signal.reason instanceof LockLostError) {
      print({ lost: id });
    }
  });
  const ordered = ticket ? Object.values(tokens) : specs.map(({ name }) => tokens[name]);
  return { ok: true, tokens: ordered.map(String) };
}

/** Blocks a function until `release`, whatever the library tells it. It makes calls on request. */
async function block(id, { signal }, run) {
  onAbort(signal, () => {
    if (runs.has(id)) {
      print({ stop: id });
    }
  });
  const next = () => new Promise(finish => runs.set(id, { ...run, finish }));
  let step = await next();
  while (typeof step === 'function') {
    [step] = await Promise.all([next(), step()]);
  }
  if (step) {
    throw step;
  }
}

/** Takes a lock through `run`, and resolves from inside its function. */
function startWork(request, lock, options) {
  return new Promise((respond, reject) => {
    const outcome = lock.run(grant => {
      respond(deliver(request, grant));
      return block(request.id, grant, { outcome });
    }, options);
    outcome.catch(reject);
  });
}

/** A client rejects a slot's second function, so all jobs share one, which calls its request's. */
const requestWork = new AsyncLocalStorage();
const sharedWork = grant => requestWork.getStore()(grant);

/** Calls a job whose function blocks until `release`. */
function tick(request, client) {
  const { name, schedule, tz, window_ms: window, days, attempts, argument, force } = request.job;
  const stopper = new AbortController();
  const lock = request.locks[0].name;
  const options = { schedule, tz, window, days, attempts, lock, signal: stopper.signal };
  return new Promise((respond, reject) => {
    const job = client.job(name, options, sharedWork);
    const work = grant => {
      respond({ ...deliver(request, grant), slot_ms: grant.slot?.getTime() });
      return block(request.id, grant, { outcome, stopper });
    };
    const outcome = requestWork.run(work, force ? job.force : job, argument);
    outcome.then(
      () => respond({ ok: false, not_due: true }),
      error => (error instanceof NotRunError ? respond({ ok: false }) : reject(error)),
    );
  });
}

/** Makes a function return or throw, and waits for its wrapper. */
async function finishRun(id, text, stop) {
  const { finish, outcome, stopper } = runs.get(id);
  const failure = text && new Error(text);
  runs.delete(id);
  if (stop) {
    stopper?.abort(failure);
  }
  finish(failure);
  await outcome.catch(error => {
    if (error !== failure) {
      throw error;
    }
  });
}

async function acquire(request, client) {
  const { id, locks: specs = [], wait_ms: wait = 0, within = [], ticket } = request;
  const locks = specs.map(spec => lockOf(client, spec, request));
  const controller = new AbortController();
  const options = {
    ...(!ticket && { timeout: wait < 0 ? undefined : wait }),
    signal: controller.signal,
    within: within.flatMap(outer => grants.get(outer) ?? []),
  };
  cancels.set(id, controller);
  try {
    const combine = () => (locks.length === 1 ? locks[0] : client.all(locks, optionsOf(request)));
    const lock = ticket
      ? client.resume(ticket, { maxHold: optionsOf(request).maxHold })
      : combine();
    if (request.work) {
      return await startWork(request, lock, options);
    }
    return deliver(request, await lock.acquire(options));
  } catch (error) {
    if (error instanceof NotAcquiredError) {
      return { ok: false, message: error.message };
    }
    throw error;
  } finally {
    cancels.delete(id);
  }
}

/** Responds with whether the grant was still held for the action. */
async function whileHeld(id, action) {
  if (!grants.has(id)) {
    return { ok: false };
  }
  try {
    return { ok: (await action(grants.get(id))) !== false };
  } catch (error) {
    if ([LockLostError, NotHeldError, ClosedError].some(kind => error instanceof kind)) {
      return { ok: false };
    }
    throw error;
  }
}

function cancel(controller) {
  controller?.abort(new LockdError('the acquire was canceled', 'canceled'));
}

const operations = {
  acquire(request, client) {
    return request.job ? tick(request, client) : acquire(request, client);
  },

  step({ step }, client) {
    return perform(client, step);
  },

  hosts(request) {
    resolver = request;
    return { ok: true };
  },

  connect(request) {
    const { client = 0, endpoints, ttl_ms: ttl, fake, cluster } = request;
    resolver = request;
    const options = { ttl: ttl || undefined, backgroundRelease: request.background_release };
    if (fake) {
      fakeCluster ??= new FakeCluster();
    }
    const connect = () => new Client(endpoints, { ...options, cluster });
    clients.set(client, fake ? fakeCluster.client(options) : connect());
    return { ok: true, features: FEATURES };
  },

  check({ grant }) {
    return whileHeld(grant, held => held.check());
  },

  extend({ grant, max_hold_ms: maxHold }) {
    return whileHeld(grant, held => held.extend(maxHold));
  },

  async detach({ grant, max_hold_ms: maxHold = 0, wait_ms: wait }) {
    let ticket;
    const { ok } = await whileHeld(grant, async held => {
      ticket = await held.detach({ maxHold, timeout: timeoutOf(wait) });
    });
    return { ok, ticket };
  },

  async hand_off({ grant, max_hold_ms: maxHold = 0, wait_ms: wait, fail }) {
    const failure = fail && new Error(fail);
    let ticket;
    const enqueue = given => {
      ticket = given;
      if (failure) {
        throw failure;
      }
    };
    try {
      const options = { maxHold, timeout: timeoutOf(wait) };
      const { ok } = await whileHeld(grant, held => held.handOff(enqueue, options));
      return { ok, ticket };
    } catch (error) {
      if (error !== failure) {
        throw error;
      }
      return { error: 'failed', message: ticket };
    }
  },

  async discard({ ticket = '', wait_ms: wait }, client) {
    await client.discard(ticket, { timeout: timeoutOf(wait) });
    return { ok: true };
  },

  release({ grant, fail, stop }) {
    return whileHeld(grant, held => {
      grants.delete(grant);
      return runs.has(grant) ? finishRun(grant, fail, stop) : held.release();
    });
  },

  watch({ grant }) {
    return whileHeld(grant, held => onAbort(held.wanted, () => print({ wanted: grant })));
  },

  store({ grant, value = '' }) {
    return whileHeld(grant, held => held.store(value, Object.keys(held.tokens)[0]));
  },

  async load({ name }, client) {
    const stored = await client.lock(name).load();
    return stored ? { ok: true, value: stored.value, token: String(stored.token) } : { ok: false };
  },

  cancel({ grant }) {
    cancel(cancels.get(grant));
    return { ok: true };
  },

  async inspect({ name }, client) {
    const ok = await client.lock(name).isLocked();
    return { ok, holders: fakeCluster?.holders(name), waiters: fakeCluster?.waiters(name) };
  },

  async leader({ name }, client) {
    const candidate = await client.election(name, 'observer').leader();
    return candidate === null ? { ok: false } : { ok: true, candidate };
  },

  revoke({ name }) {
    fakeCluster.revoke(name);
    return { ok: true };
  },

  async close({ grant }, client) {
    if (grant) {
      await new Promise((closed, failed) => {
        runs.get(grant).finish(async () => {
          try {
            closed(await client.close());
          } catch (error) {
            failed(error);
          }
        });
      });
    } else {
      await client.close();
    }
    return { ok: true };
  },
};

/** Returns the suite's name for an error, which does not distinguish all codes. */
function codeOf(error) {
  if (error instanceof InvalidError && error.code !== 'bad_tick') {
    return 'invalid';
  }
  return error instanceof UnsupportedError ? 'unsupported' : error.code;
}

async function respond(request) {
  if (!Object.hasOwn(operations, request.op)) {
    return { error: 'unsupported' };
  }
  try {
    return await operations[request.op](request, clients.get(request.client ?? 0));
  } catch (error) {
    if (!(error instanceof LockdError)) {
      throw error;
    }
    return { error: codeOf(error), message: error.message };
  }
}

const input = createInterface({ input: process.stdin });
input.on('line', async line => {
  const request = JSON.parse(line);
  print({ id: request.id, ...(await respond(request)) });
});
// The process then ends by itself, as a program does that never closes its client.
input.on('close', () => cancels.forEach(cancel));
