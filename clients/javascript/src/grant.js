import { checkNumber, errorOf, lost } from './check.js';
import { marginOf } from './lease.js';

Symbol.asyncDispose ??= Symbol.for('nodejs.asyncDispose'); // as Node 20.4 and later define it
export const RELEASED = { status: 'not_held', error: 'the lock was released' };
export const checkMaxHold = (value, ttl) => checkNumber('maxHold', value, marginOf(ttl) + 1, 365 * 86_400_000);
const GONE = lost('the cluster no longer has the grant');

export class Grant {
  #session; #hold; #ttl; #released = false;
  constructor(session, hold, ttl, tokens) {
    [this.#session, this.#hold, this.#ttl] = [session, hold, ttl];
    [this.token, this.tokens] = [tokens[0][1], Object.fromEntries(tokens)];
  }

  /** Returns the grant's ID in a list, which is empty unless the session holds it. */
  static idIn(session, grant) { return grant.#session === session && !grant.#ended ? [grant.#hold.id] : []; }
  get #ended() { return this.#session.holds.check(this.#hold); }
  check() { if (this.#ended) throw errorOf(this.#ended); }
  async [Symbol.asyncDispose]() { await this.release(); }

  get signal() {
    const controller = this.#hold.controller ??= new AbortController();
    if (this.#ended) controller.abort(errorOf(this.#ended));
    return controller.signal;
  }

  async extend(maxHold) {
    const hold = this.#hold, fields = { op: 'extend', grant: hold.id, max_hold_ms: checkMaxHold(maxHold, this.#ttl) };
    const result = this.#ended ?? await this.#session.call(fields);
    if (result.status === 'not_held') this.#session.holds.end(hold, GONE);
    if (this.#ended || result.status !== 'ok') throw errorOf(this.#ended ?? result);
    hold.until = Math.max(hold.until, result.until_ms ?? 0);
  }

  async release() {
    if (this.#released || this.#ended?.status === 'closed') return true;
    this.#released = true;
    this.check();
    this.#session.holds.end(this.#hold, RELEASED);
    const result = await this.#session.call({ op: 'release', grant: this.#hold.id });
    if (result.id && result.status !== 'ok') throw errorOf(result.status === 'not_held' ? GONE : result);
    return result.status === 'ok' || result.status === 'lost'; // an ended session holds nothing
  }
}
