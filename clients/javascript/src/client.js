import { checkNumber, checkOptions, checkText, errorOf } from './check.js';
import { configure } from './config.js';
import { checkMaxHold } from './grant.js';
import { Lock } from './lock.js';
import { Session } from './session.js';

const CLOSED = { status: 'closed', error: 'the client was closed' };

export class Client {
  #core; #session; #closed = false; #closing;
  constructor(endpoints, options) {
    checkOptions(options, 'ttl', 'timeout', 'label', 'ca', 'cert', 'key', 'tokenFile', 'config', 'cluster');
    this.#core = { config: configure(endpoints, options), currentSession: () => this.#currentSession() };
  }

  lock(name, options) { return this.#lock(name, {}, options); }
  rwlock(name, opts) { return { read: this.#lock(name, { mode: 'shared' }, opts), write: this.lock(name, opts) }; }
  election(name, candidate, options) { return this.#lock(name, {}, options, checkText('candidate', candidate, 128)); }
  semaphore(name, limit, { permits = 1, ...options } = {}) {
    [limit, permits] = [checkNumber('limit', limit, 1, 2 ** 32 - 1), checkNumber('permits', permits, 1, limit)];
    return this.#lock(name, { mode: 'permits', limit, permits }, options);
  }

  async close() {
    this.#closed = true;
    await (this.#closing ??= this.#session?.close(CLOSED.error));
  }

  [Symbol.asyncDispose]() { return this.close(); }

  #lock(name, spec, options, owner) {
    const { maxHold } = checkOptions(options, 'maxHold');
    const max_hold_ms = maxHold === undefined ? undefined : checkMaxHold(maxHold, this.#core.config.ttl);
    return new Lock(this.#core, { locks: [{ name: checkText('a name', name, 512), ...spec }], max_hold_ms, owner });
  }

  #currentSession() {
    if (this.#closed) throw errorOf(CLOSED);
    if (!this.#session || this.#session.ended) this.#session = new Session(this.#core.config);
    return this.#session;
  }
}
