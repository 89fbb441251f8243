import { LockLostError, NotAcquiredError } from './errors.js';
import { Lock } from './lock.js';

export class LockManager {
  #client; #grants = new Set();
  #counts = { waiting: 0, acquisitions: 0, timeouts: 0, failures: 0, releases: 0, lost: 0 };
  constructor(client) { this.#client = client; }

  async acquireAll(locks, options) {
    const all = Lock.all(locks.map(lock => (typeof lock === 'string' ? this.#client.lock(lock) : lock)));
    this.#counts.waiting++;
    const grant = await all.acquire(options).finally(() => this.#counts.waiting--).catch(error => {
      this.#counts[error instanceof NotAcquiredError ? 'timeouts' : 'failures']++;
      throw error;
    });
    this.#counts.acquisitions++;
    const { signal } = grant, outcome = () => (signal.reason instanceof LockLostError ? 'lost' : 'releases');
    const ended = () => { this.#grants.delete(grant); this.#counts[outcome()]++; };
    this.#grants.add(grant);
    if (signal.aborted) ended(); else signal.addEventListener('abort', ended);
    return grant;
  }

  async releaseAll() { await Promise.all([...this.#grants].map(grant => grant.release())); }
  stats() { return { held: this.#grants.size, ...this.#counts }; }
}
