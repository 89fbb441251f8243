import { acquire } from './acquire.js';
import { errorOf, invalid } from './check.js';
import { NotAcquiredError } from './errors.js';

/** A Lock describes what to acquire, also for a semaphore or an election. It has no state. */
export class Lock {
  #core; #fields;
  constructor(core, fields) { [this.#core, this.#fields] = [core, fields]; }

  /** Returns a Lock for all the locks together, with their shortest max hold. */
  static all(locks) {
    const isMixed = locks.some(lock => lock.#core !== locks[0].#core || lock.#fields.owner);
    if (isMixed || !locks.length || locks.length > 64) invalid('give 1 to 64 locks of one client, and no election');
    const [max_hold_ms] = locks.flatMap(lock => lock.#fields.max_hold_ms ?? []).sort((a, b) => a - b);
    return new Lock(locks[0].#core, { locks: locks.flatMap(lock => lock.#fields.locks), max_hold_ms });
  }

  acquire(options) { return acquire(this.#core, this.#fields, options); }
  campaign(options) { return this.acquire(options); }
  tryAcquire(options = {}) {
    return this.acquire(options === Object(options) ? { ...options, timeout: options.timeout ?? 0 } : options)
      .catch(error => (error instanceof NotAcquiredError ? null : Promise.reject(error)));
  }

  async run(work, options) {
    const grant = await this.acquire(options);
    try { return await work(grant); } finally { await grant.release(); }
  }

  async isLocked() {
    const { blocker, holders, limit } = await this.#read();
    return Boolean(blocker) || holders.reduce((n, h) => n + (h.permits || 1), 0) >= (limit || 1);
  }

  async leader() { return (await this.#read()).holders.find(holder => holder.mode === 'exclusive')?.owner || null; }
  async #read() {
    const result = await this.#core.currentSession().call({ op: 'inspect', name: this.#fields.locks[0].name });
    if (result.status === 'ok') return result.lock;
    if (result.status === 'lost') return this.#read(); // in a new session
    throw errorOf(result);
  }
}
