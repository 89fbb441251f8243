import { errorOf, lost } from './check.js';
import { Lease } from './lease.js';

/** Holds tracks a session's grants until they end. A hold is a grant's private state. */
export class Holds {
  #session; #all = new Map(); #lostEarly = new Map(); #soonest = Infinity; // no max hold ends earlier
  constructor(session, ttl) { [this.#session, this.lease] = [session, new Lease(ttl)]; }

  add({ grant: id, until_ms: until = Infinity }, candidacy) {
    const hold = { id, until, candidacy, delivered: false, ended: this.#session.ended ?? this.#lostEarly.get(id) };
    if (!hold.ended) this.#all.set(id, hold);
    this.#soonest = Math.min(this.#soonest, until);
    return hold;
  }

  /** Reads the clock, and returns why the hold has ended, if it has. */
  check(hold) {
    if (hold.ended || !hold.delivered || this.lease.covers(hold.until)) return hold.ended;
    return this.drop(hold, lost(this.lease.covers() ? 'its max hold expired' : 'the session was not renewed in time'));
  }

  expire() {
    if (this.lease.covers(this.#soonest)) return;
    this.#soonest = Infinity;
    for (const hold of this.#all.values()) if (!this.check(hold)) this.#soonest = Math.min(this.#soonest, hold.until);
  }

  /** Handles a loss event. It can overtake the response to any request below next. */
  lose({ grant, status }, next) {
    const result = { ...lost(status === 'max_hold' ? 'its max hold expired' : 'an operator released it'), next };
    if (this.#all.has(grant)) this.end(this.#all.get(grant), result); else this.#lostEarly.set(grant, result);
  }

  /** Ends a hold and releases it in the background, because the session might still be open. */
  drop(hold, result) {
    if (!hold.ended && !this.#session.ended) this.#session.send({ fields: { op: 'release', grant: hold.id } });
    return this.end(hold, result);
  }

  end(hold, result) {
    this.#all.delete(hold.id);
    hold.ended ??= result;
    hold.controller?.abort(errorOf(hold.ended));
    return hold.ended;
  }

  credit(sent, at) {
    this.expire(); // an expired grant never becomes valid again
    this.lease.credit(sent, at);
  }

  endAll(result) { this.#all.forEach(hold => this.check(hold) ?? this.end(hold, result)); }
  prune(mark) { this.#lostEarly.forEach(({ next }, grant) => mark >= next && this.#lostEarly.delete(grant)); }
  leads(candidacy) { return [...this.#all.values()].some(hold => hold.candidacy === candidacy && !this.check(hold)); }
}
