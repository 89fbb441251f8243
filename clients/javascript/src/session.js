import { lost } from './check.js';
import { Holds } from './holds.js';
import { now } from './lease.js';
import { Link } from './link.js';
import { newSecret } from './unique.js';

const WINDOW = 1024, EXIT_TIMEOUT = 2000;
const TICK = 50; // one timer serves all deadlines and abort signals, well within the safety margin
const sessions = new Set();
process.on('beforeExit', () => sessions.forEach(session => session.close('the event loop has ended', EXIT_TIMEOUT)));

/** A Session sends requests until they have a result, and renews itself: see docs/reference/client-protocol.md. */
export class Session {
  holds; ended; // ended is the result of every further call
  awake = 0; // a clock that stops while the event loop is blocked, which is no node's fault
  #config; #link; #timer; #id; #secret = newSecret(); #next = 1; #mark = 1; #seen = 0;
  #stamp; // the highest so far, by which the cluster notices that its disks were rolled back
  #backlog = new Set(); #pending = new Map(); #queued = new Map(); // the stages of a request
  #calls = new Set(); #renewal; #renewed = now(); #ticked = now(); #flushing = false;
  constructor(config) {
    this.#config = config;
    this.holds = new Holds(this, config.ttl);
    this.#link = new Link(config, this);
    this.#timer = setInterval(() => this.#tick(), TICK).unref();
    sessions.add(this);
  }

  send(request) { this.#backlog.add(request); this.#flush(); }

  /** Resolves to a request's final result, or to a failure limit after the local time due. */
  call(fields, { due = 0, limit = this.#config.timeout, signal } = {}) {
    return this.ended && fields.op !== 'close' ? Promise.resolve(this.ended) : new Promise(resolve => {
      const request = { fields, resolve, due, limit, signal, began: this.awake };
      this.#calls.add(request);
      this.#timer.ref(); // nothing else keeps the process alive
      this.send(request);
    });
  }

  async close(error, limit) {
    if (this.ended) return;
    this.#stop({ status: 'closed', error });
    if (this.#id) await this.call({ op: 'close' }, { limit });
    this.#end();
  }

  /** Handles a rejection by every node, which might be corrected before the lease expires. */
  rejected(result) { if (!this.holds.lease.covers()) this.#end(result); }

  openLine() {
    const { ttl, label, cluster } = this.#config;
    const known = this.#id && { session: this.#id, seen: this.#seen, stamp: this.#stamp };
    return `${JSON.stringify({ op: 'open', secret: this.#secret, ttl_ms: ttl, label, cluster, ...known })}\n`;
  }

  receive(message) {
    const request = this.#pending.get(message.id);
    this.#seen = message.seen ?? this.#seen;
    if (message.stamp > (this.#stamp ?? '')) this.#stamp = message.stamp;
    switch (message.event) {
      case undefined: return request && this.#response(request, message);
      case 'done':
        if (request) request.early = message; // only the response shows that it is not for a copy of this process
        return this.#finish(this.#queued.get(message.id), message);
      case 'lost': return this.holds.lose(message, this.#next);
      case 'behind': this.#renewed = -Infinity; return this.#renew();
      case 'ended': return this.#end(lost(message.error));
      case 'error': return this.#link.fail(message);
      case 'opened':
        [this.#id, this.#link.ready, this.#config.reached] = [message.session, true, true];
        this.#config.cluster = message.cluster ?? this.#config.cluster; // it outlives this session
        this.#pending.forEach(pending => Object.assign(pending, { written: this.awake, retryAt: Infinity }));
        this.#link.write([...this.#pending.values()].map(pending => pending.line).join(''));
        this.#flush();
    }
  }

  #response(request, response) {
    // This does not restart the node's timeout, because a partitioned node would say it forever.
    if (response.status === 'retry') {
      request.retryAt = now() + (response.retry_ms ?? 0);
      return;
    }
    // Another sender has used this id. Any further request could release that one's locks.
    if (response.status === 'old_seq') return this.#end(lost('a copy of this process uses the same session'));
    this.#link.responded(request.written);
    // The lease counts from the first attempt, because the response might have been delayed. The
    // planted fault that measures it from the response passes now() instead.
    if (response.at_ms !== undefined) this.holds.credit(request.sent, response.at_ms);
    if (response.status !== 'queued') return this.#finish(request, response);
    if (request.early) return this.#finish(request, request.early);
    this.#queued.set(request.id, request);
    this.#settle(request);
  }

  #finish(request, result) {
    if (!request) return;
    const { fields: { op }, id } = request;
    const definite = result.id && ['ok', 'busy', 'timeout'].includes(result.status); // local results have no id
    if (op === 'acquire' && id && !definite && !this.ended) this.send({ fields: { op: 'abandon', target: id } });
    if (op !== 'release' || result.id || this.ended) this.#settle(request); // a release outlives its call
    if (this.#calls.delete(request) && !this.#calls.size) this.#timer.unref();
    this.#queued.delete(id);
    request.resolve?.(result);
  }

  #settle(request) {
    if (!this.#pending.delete(request.id)) this.#backlog.delete(request);
    while (this.#mark < this.#next && !this.#pending.has(this.#mark)) this.#mark++;
    this.#flush();
  }

  /** Numbers a request and returns its line, which every retry repeats. */
  #issue(request) {
    const id = this.#next++;
    const line = `${JSON.stringify({ ...request.fields, id, mark: this.#mark, seen: this.#seen })}\n`;
    this.#pending.set(id, Object.assign(request, { id, line, sent: now(), written: this.awake, retryAt: Infinity }));
    this.#backlog.delete(request);
    return line;
  }

  /** Sends as much of the backlog as the window allows, in one write per turn of the event loop. */
  #flush() {
    if (this.#flushing || !this.#backlog.size) return;
    this.#flushing = true;
    process.nextTick(() => {
      let lines = '';
      for (const request of this.#backlog) {
        if (!this.#link.ready || this.#next >= this.#mark + WINDOW) break;
        lines += this.#issue(request);
      }
      this.#flushing = false;
      this.#link.write(lines);
    });
  }

  #renew() {
    const isDue = now() + TICK >= this.#renewed + Math.min(this.#config.ttl / 3, 10_000);
    if (!isDue || !this.#link.ready || this.ended || this.#pending.has(this.#renewal?.id)) return;
    [this.#renewal, this.#renewed] = [{ fields: { op: 'renew' } }, now()];
    this.#link.write(this.#issue(this.#renewal));
  }

  #tick() {
    const time = now(), step = Math.min(time - this.#ticked, 2 * TICK), pending = [...this.#pending.values()];
    [this.#ticked, this.awake] = [time, this.awake + step];
    this.holds.expire();
    this.holds.prune(this.#mark);
    for (const request of pending.filter(({ retryAt }) => time >= retryAt)) {
      request.retryAt = Infinity;
      this.#link.write(request.line);
    }
    this.#link.watch(Math.min(...pending.map(request => request.written)));
    for (const call of this.#calls) { // acquire replaces the result of an aborted call
      const unreached = !this.#config.reached && this.awake - call.began > this.#config.timeout;
      if (!call.signal?.aborted && !unreached && (time < call.due || (call.limit -= step) >= 0)) continue;
      this.#finish(call, this.#queued.has(call.id) ? { status: 'timeout', error: 'another client holds the lock' }
        : { status: 'unavailable', error: `the cluster is unavailable: ${this.#link.problems}` });
    }
    if (this.#id || this.#calls.size) this.#renew(); else this.#end(lost('no node was reachable'));
  }

  #stop(result) {
    this.ended ??= result;
    [...this.#calls, ...this.#backlog, ...this.#pending.values()].forEach(request => this.#finish(request, this.ended));
    this.holds.endAll(this.ended);
  }

  #end(result) {
    this.#link.close();
    clearInterval(this.#timer);
    sessions.delete(this);
    this.#stop(result);
  }
}
