// The part of the driver that performs the steps of the contract table. It never reads a grant's
// signal unless a step says so, because that would tell a lost leader to stop.
import { EventEmitter, on, once } from 'node:events';

const OUTCOMES = { LockLostError: 'lost', NotAcquiredError: 'busy', NotHeldError: 'not_held' };

/** What work throws for the step `fail`. */
class FailedError extends Error {
  name = 'FailedError';
}

function failureOf({ name, message }) {
  return { error: OUTCOMES[name] ?? name.replace(/\BError$/, '').toLowerCase(), message };
}

function lockOf(client, { caller, locks, max_hold_ms: maxHold, min_hold_ms: minHold, who }) {
  const options = { maxHold, minHold, who };
  if (locks.length > 1) {
    const parts = locks.map(spec => lockOf(client, { locks: [spec] }));
    return client.all(parts, options);
  }
  const [{ name, mode, permits = 0, limit = 0 }] = locks;
  switch (mode) {
    case 'read':
    case 'write':
      return client.rwlock(name, options)[mode];
    case 'permits':
      return client.semaphore(name, limit, { ...options, permits });
    case 'unordered':
      return client.lock(new Set([name, 'other']));
    case 'leader':
      return client.election(name, caller);
    default:
      return client.lock(name, options);
  }
}

async function whenAborted(signal, value) {
  if (!signal.aborted) {
    await once(signal, 'abort');
  }
  return { value };
}

async function release(grant) {
  return (await grant.release()) ? {} : { value: 'unconfirmed' };
}

/** The verbs that use a grant. */
const uses = {
  end: release,
  release,
  check: grant => grant.check(),
  token: grant => ({ tokens: [String(grant.token)] }),
  tokens: (grant, { locks }) => ({ tokens: locks.map(({ name }) => String(grant.tokens[name])) }),
  extend: (grant, step) => grant.extend(step.max_hold_ms),
  store: grant => grant.store('value'),
  listen: grant => ({ value: grant.signal.aborted ? 'told' : 'untold' }),
  await: grant => whenAborted(grant.signal, 'told'),
  wanted: grant => Promise.race([whenAborted(grant.wanted), whenAborted(grant.signal, 'told')]),
};

/** A task that performs one step at a time. */
class Caller {
  #client;
  #grants;
  #inbox = new EventEmitter();
  #steps = on(this.#inbox, 'step');
  /** The latest step, and the function that responds to it. */
  #step;
  #reply;

  constructor(client, grants) {
    this.#client = client;
    this.#grants = grants;
    this.#serve().then(() => this.#reply({ ok: true }));
  }

  perform(step) {
    return new Promise(reply => this.#inbox.emit('step', step, reply));
  }

  /** Performs steps inside a hold, until one ends it. It does not respond to that one. */
  async #serve(inside) {
    for (;;) {
      [this.#step, this.#reply] = (await this.#steps.next()).value;
      const { verb, hold } = this.#step;
      if (verb === 'quit' || (verb === 'end' && hold === inside)) {
        return;
      }
      if (verb === 'fail') {
        throw new FailedError();
      }
      let response;
      try {
        response = { ok: true, ...(await this.#do(this.#step, this.#grants.get(inside))) };
      } catch (error) {
        response = failureOf(error);
      }
      if (this.#step.verb === 'quit') {
        return;
      }
      this.#reply(response);
    }
  }

  async #do(step, within) {
    switch (step.verb) {
      case 'acquire':
        return await this.#acquire(step, { timeout: step.timeout_ms, within });
      case 'status':
        return { value: (await lockOf(this.#client, step).isLocked()) ? 'locked' : 'unlocked' };
      case 'close':
        return await this.#client.close();
      default:
        return await uses[step.verb](this.#grants.get(step.hold), step);
    }
  }

  async #acquire(step, options) {
    const lock = lockOf(this.#client, step);
    if (step.form === 'function') {
      await lock.run(grant => this.#work(step, grant), options);
      return;
    }
    const grant = await lock.acquire(options);
    if (step.form === 'plain') {
      this.#grants.set(step.hold, grant);
      return;
    }
    // A block does what `await using` does.
    const end = step.form === 'block' ? grant[Symbol.asyncDispose] : () => release(grant);
    let response;
    try {
      await this.#work(step, grant);
    } finally {
      response = await end();
    }
    return response;
  }

  async #work({ hold }, grant) {
    this.#grants.set(hold, grant);
    this.#reply({ ok: true });
    await this.#serve(hold);
  }
}

/** Each client's callers and grants, by their names. */
const programs = new Map();

/** Resolves to the response to a step. */
export function perform(client, step) {
  if (!programs.has(client)) {
    programs.set(client, { callers: new Map(), grants: new Map() });
  }
  const { callers, grants } = programs.get(client);
  if (!callers.has(step.caller)) {
    callers.set(step.caller, new Caller(client, grants));
  }
  return callers.get(step.caller).perform(step);
}
