// A session owns a client's locks, and ends unless it is renewed. Times are in milliseconds.
//
// # Safety
//
// Invariant: a grant passes no check once its lock can have another holder, unless by force.
//
// Assumptions, beyond those of docs/internals/leases.md:
//
//   - Its rules hold. Enforced by RequestWindow.issue (L1), Lease (L2 to L4), respond in
//     transport/web/stream_message.go (L5), Holds.credit (L6), Holds.check (R1, R5),
//     Retention (R2), Run (R3) and RunningWork (R4).
//   - Events arrive in order, as Lease.revives needs. Enforced by transport/web/stream_message.go.
//   - No other caller runs between a grant's check and its delivery. Enforced by acquire.js.
//   - A grant ends here before its release is sent. Enforced by Holds.drop, Grant and close.
//   - A request has one ID and one line, in one session. Enforced by RequestWindow.
//   - A rolled-back cluster renews nothing. Enforced by the stamp in openLine.
//   - The process held no grant when it was copied. Left to the user: "Copied processes" in
//     docs/reference/conditions.md.
'use strict';

const { Calls } = require('./calls.js');
const { TICK, now } = require('./clock.js');
const { cancelCloseAtExit, closeAtExit } = require('./exit.js');
const { Holds } = require('./holds.js');
const { Connector } = require('./connector.js');
const { afterPatience } = require('./patience.js');
const { PendingReleases } = require('./releases.js');
const { Request, RequestWindow } = require('./requests.js');
const { isFromNode, isRefusal, lost } = require('./results.js');
const { timers } = require('./runtime.js');
const { newSecret } = require('./unique.js');

/** @import { CallOptions } from './calls.js' */
/** @import { Cluster } from './cluster.js' */
/** @import { StopWork } from './exit.js' */
/** @import { Hold } from './hold.js' */
/** @import { Command, Granted, Message, OpenCommand, Result } from './protocol.js' */
/** @import { Settings } from './settings.js' */

/** Sends requests until they have a result, and renews itself. */
class Session {
  /** @readonly */
  settings;
  /** @readonly */
  holds;
  /** @readonly */
  releases = new PendingReleases();
  /**
   * Why the session has ended. It is the result of every further call.
   * @type {Result | undefined}
   */
  ended;
  /** A clock that stops while the event loop is blocked, which is no node's fault. */
  awakeTime = 0;
  /**
   * Why the latest node would lose a stored value, if it would.
   * @type {string | undefined}
   */
  forgets;

  #cluster;
  #connector;
  #window;
  #timer;
  #isBackground;
  #secret = newSecret();
  /** @type {string | undefined} */
  #id;
  /** The highest stamp so far, by which the cluster notices that its disks were rolled back. */
  #stamp = '';
  #calls;
  /**
   * The acquires that wait for a `done` event, by ID.
   * @type {Map<number, Request>}
   */
  #queued = new Map();
  #isDisconnected = false;
  #renewalId = 0;
  #renewed = now();
  #ticked = now();

  /**
   * Starts to connect. Make the first call in the same turn of the event loop.
   * @param {Settings} settings
   * @param {Cluster} cluster
   * @param {object} [options]
   * @param {boolean} [options.isBackground] A background session never delays the exit.
   * @param {StopWork} [options.stopWork]
   */
  constructor(settings, cluster, { isBackground = false, stopWork } = {}) {
    this.settings = settings;
    this.#cluster = cluster;
    this.holds = new Holds(settings.ttl, hold => this.#release(hold));
    this.#connector = new Connector(cluster, settings.ttl, this);
    this.#calls = new Calls(cluster, this.#connector, settings.timeout);
    this.#window = new RequestWindow(this.#connector, this, this.releases);
    this.#timer = timers.setInterval(() => this.#tick(), TICK).unref();
    this.#isBackground = isBackground;
    if (!isBackground) {
      closeAtExit(this, stopWork);
    }
  }

  /** Proves, in a later session, that a run was this session's. */
  get secret() {
    return this.#secret;
  }

  /**
   * Sends a command, and resolves to its result or to a local failure. It never rejects.
   * @param {Command} command
   * @param {CallOptions} [options]
   * @returns {Promise<Result>}
   */
  call(command, options = {}) {
    return this.ended ? Promise.resolve(this.ended) : this.#call(command, options);
  }

  /**
   * Is `call` for a hold's release, which continues if its caller gives up.
   * @param {Hold} hold
   * @param {CallOptions & { patience: number }} options `patience` ends the wait in any case.
   * @param {(result: Result) => void} onLateResult Gets the results after the first.
   * @returns {Promise<Result>}
   */
  release(hold, { patience, ...options }, onLateResult) {
    if (this.ended) {
      return Promise.resolve(this.ended);
    }
    const { promise, resolve } = Promise.withResolvers();
    let deliver = resolve;
    /** @param {Result} result */
    const settle = result => {
      cancel();
      deliver(result);
      deliver = onLateResult;
    };
    const cancel = afterPatience(patience, () => {
      this.releases.adopt(request, hold.locks);
      const error = `no response within ${Math.ceil(patience)} ms, and running work needs the lease`;
      settle(request.refusal ? this.#calls.unavailable(request) : { status: 'unavailable', error });
    });
    const request = this.#start(hold.releaseCommand(), options, settle);
    return promise;
  }

  /**
   * Sends a command until it has a response, without keeping the process alive.
   * @param {Command} command
   * @param {(result: Result, request: Request) => void} [onResult]
   */
  send(command, onResult) {
    const request = new Request(command);
    request.resolve = onResult && (result => onResult(result, request));
    if (this.ended) {
      request.resolve?.(this.ended);
    } else {
      this.#window.add(request);
    }
  }

  /**
   * Ends all grants and calls, and then the session in the cluster.
   * @param {string} why
   * @param {number} [timeout]
   */
  async close(why, timeout) {
    if (this.ended) {
      return;
    }
    const reason = { status: 'closed', error: why };
    if (this.#id) {
      const detaches = this.#window.requests().filter(each => each.isDetachInDoubt(reason));
      detaches.forEach(detach => this.#finish(detach, reason));
      for (const request of this.#window.requests()) {
        // fault:javascript-close-overtakes-freeing request.command.frees -> false
        if (request.command.op === 'release' && request.command.frees) {
          this.releases.precedeClose(request); // or `close` would park its locks
        }
      }
      // `close` treats every grant as delivered, and would leave the others' min holds in place.
      // It follows the background releases anyway.
      const unfinished = [...this.#window.requests(), ...this.#queued.values()].filter(
        request => !this.releases.has(request),
      );
      const withdrawals = unfinished.flatMap(request => request.withdrawal() ?? []);
      withdrawals.push(...this.holds.voidReleases());
      this.#failAll(reason);
      const results = await Promise.all(
        withdrawals.map(each => this.#call(each, { grace: timeout })),
      );
      if (results.every(isFromNode) && !this.#isDisconnected) {
        await this.#call({ op: 'close' }, { grace: timeout });
      }
    }
    this.#end(reason);
  }

  /**
   * Fails the acquires that have no grant yet.
   * @param {Result} reason
   * @param {(within: readonly Hold[]) => boolean} isSpared
   */
  failAcquires(reason, isSpared) {
    // The latest first, or each would make room for the next one to be sent.
    for (const [request, { options }] of [...this.#calls.waiting].reverse()) {
      if (options.within && !isSpared(options.within)) {
        this.#finish(request, reason);
      }
    }
  }

  /** Returns the first line for a connection. */
  openLine() {
    const { ttl: ttl_ms, label } = this.settings;
    /** @type {OpenCommand} */
    const open = { op: 'open', secret: this.#secret, ttl_ms, label, cluster: this.#cluster.id };
    if (this.#id) {
      open.session = this.#id;
      open.seen = this.#window.seen;
      open.stamp = this.#stamp || undefined;
    }
    return `${JSON.stringify(open)}\n`;
  }

  /** Returns the result of a call to which no node has responded in time. */
  unavailable() {
    return this.#calls.unavailable();
  }

  /**
   * Handles a rejection by every node. An operator might correct that before the lease expires.
   * @param {Result} failure
   */
  rejected(failure) {
    if (!this.holds.lease.covers()) {
      this.#end(failure);
    }
  }

  /**
   * Handles a line from the current node, and ignores unknown events.
   * @param {Message} message
   */
  receive(message) {
    this.#window.seen = message.seen ?? this.#window.seen;
    if (message.stamp && message.stamp > this.#stamp) {
      this.#stamp = message.stamp;
    }
    this.#dispatch(message);
    this.holds.revive(this.#window.seen);
  }

  /** @param {Message} message */
  #dispatch(message) {
    switch (message.event) {
      case undefined:
        return this.#onResponse(message.id, message);
      case 'done':
        return this.#onDone(message.id, message);
      case 'opened':
        return this.#onOpened(message);
      case 'lost':
        return this.holds.lose(message, this.#window.nextId);
      case 'wanted':
        return this.holds.want(message);
      case 'behind':
        this.#renewed = -Infinity;
        return this.#renewIfDue();
      case 'ended':
        return this.#end(lost(message.error));
    }
  }

  /** @param {{ session: string, cluster?: string, forgets?: string }} event */
  #onOpened({ session, cluster, forgets }) {
    this.#id = session;
    this.forgets = forgets;
    this.#cluster.id = cluster ?? this.#cluster.id;
    this.#cluster.wasReached = true;
    this.#window.resendAll();
  }

  /**
   * @param {number} id
   * @param {Result} response
   */
  #onResponse(id, response) {
    const request = this.#window.get(id);
    if (!request) {
      return;
    }
    if (response.status === 'retry') {
      request.retryAt = now() + (response.retry_ms ?? 0);
      this.#calls.refused(request, response.error ?? 'no reason was given');
      return;
    }
    if (response.status === 'old_seq') {
      // Another sender has used this ID. Any further request could release that sender's locks.
      this.#end(lost('a copy of this process uses the same session'));
      return;
    }
    this.#connector.responded(request.written, id === this.#window.mark);
    this.#calls.responded(request);
    if (response.at_ms !== undefined) {
      this.holds.credit(request.sent, response.at_ms, response.last_event);
    }
    if (response.status !== 'queued') {
      this.#finish(request, response);
      return;
    }
    this.#calls.waiting.get(request)?.options.onQueued?.();
    this.#window.remove(request);
    this.#queued.set(id, request);
    if (request.earlyResult) {
      this.#finish(request, request.earlyResult);
    }
  }

  /**
   * @param {number} id
   * @param {Result} result
   */
  #onDone(id, result) {
    const unanswered = this.#window.get(id);
    if (unanswered) {
      // Only the response shows that the result is not for a copy of this process.
      unanswered.earlyResult = result;
    }
    const queued = this.#queued.get(id);
    if (queued) {
      this.#calls.responded(queued);
      this.#finish(queued, result);
    }
  }

  /**
   * @param {Command} command
   * @param {CallOptions} options
   * @returns {Promise<Result>}
   */
  #call(command, options) {
    return new Promise(resolve => this.#start(command, options, resolve));
  }

  /**
   * @param {Command} command
   * @param {CallOptions} options
   * @param {(result: Result) => void} onResult
   */
  #start(command, options, onResult) {
    const request = new Request(command, options);
    request.resolve = onResult;
    this.#calls.add(request, options);
    if (!this.#isBackground) {
      this.#timer.ref(); // nothing else keeps the process alive
    }
    this.#window.add(request);
    return request;
  }

  /**
   * Releases a hold in the background, ahead of this client's later tries and campaigns.
   * @param {Hold} hold
   */
  #release(hold) {
    const released = hold.isDelivered && this.releases.hasRoom ? hold.locks : undefined;
    if (!this.ended) {
      this.#window.add(new Request(hold.releaseCommand(), { released }));
    }
  }

  /**
   * Gives a request its result.
   * @param {Request} request
   * @param {Result} result
   */
  #finish(request, result) {
    const { command } = request;
    if (command.op === 'acquire') {
      const mightBeGranted = request.id !== 0 && !isRefusal(result);
      if (result.status === 'ok') {
        result.hold = this.holds.add(command, /** @type {Granted} */ (result));
      } else if (mightBeGranted) {
        this.send({ op: 'abandon', target: request.id });
      }
    }
    if (command.op === 'detach' && request.isDetachInDoubt(result)) {
      result = { ...result, isWithdrawn: true }; // a copy: all calls share the session's end
      // fault:javascript-unknown-detach-not-withdrawn !this.ended -> false
      if (!this.ended) {
        this.#window.withdraw(request, command);
      }
    }
    const isLast =
      command.op === 'detach' ? result.isWithdrawn && this.ended : isFromNode(result) || this.ended;
    if (isLast) {
      request.onEnd?.(result);
    }
    // A release must free the lock even if its caller has given up.
    if (command.op !== 'release' || isFromNode(result)) {
      this.#window.remove(request);
    }
    this.#queued.delete(request.id);
    if (this.#calls.waiting.delete(request) && this.#calls.waiting.size === 0) {
      this.#timer.unref();
    }
    this.releases.report(request, result);
    request.resolve?.(result);
  }

  /** It polls abort signals too: a listener for each call would make a shared one warn of a leak. */
  #tick() {
    const time = now();
    const step = Math.min(time - this.#ticked, 2 * TICK);
    this.#ticked = time;
    this.awakeTime += step;

    this.holds.checkAll();
    this.holds.reviewRetained(time);
    this.holds.leaks.tick();
    this.holds.forgetLosses(this.#window.mark);
    this.#window.retry(time);
    this.#connector.tick(this.#window.oldestWritten());
    for (const request of this.#calls.tick(time, step)) {
      this.#finish(request, this.#calls.unavailable(request));
    }
    // A handshake outlives its caller, or calls with a short timeout would each start another.
    this.#connector.needsNode = Boolean(this.#id) || this.#calls.waiting.size > 0;
    if (this.#connector.needsNode || this.#connector.hasProgress) {
      this.#renewIfDue();
    } else {
      this.#end(lost('no node was reachable'));
    }
  }

  #renewIfDue() {
    const { lease, interruptedAt } = this.holds; // a revival needs a renewal from after that time
    const isDue = this.#renewed < Math.max(now() + TICK - lease.renewalInterval, interruptedAt);
    if (isDue && this.#connector.isReady && !this.ended && !this.#window.get(this.#renewalId)) {
      const renewal = new Request({ op: 'renew' });
      this.#window.issue(renewal);
      this.#renewalId = renewal.id;
      this.#renewed = renewal.sent;
    }
  }

  /** @param {Result} reason */
  #failAll(reason) {
    this.ended ??= reason;
    const sparesReleases = !this.#isDisconnected; // `close` follows them
    for (const request of [...this.#window.clear(sparesReleases), ...this.#queued.values()]) {
      this.#finish(request, this.ended);
    }
    this.holds.endAll(this.ended);
  }

  /** @param {Result} reason */
  #end(reason) {
    this.#isDisconnected = true;
    this.#connector.close();
    timers.clearInterval(this.#timer);
    cancelCloseAtExit(this);
    this.#failAll(reason);
  }
}

module.exports = { Session };
