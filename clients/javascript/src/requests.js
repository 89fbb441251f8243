// A request has one ID and one line, which every retry repeats, so the cluster executes it once.
'use strict';

const { now } = require('./clock.js');
const { LIMITS } = require('./protocol.js');

/** @import { Link } from './link.js' */
/** @import { Command, LockSpec, Result } from './protocol.js' */
/** @import { PendingReleases } from './releases.js' */

/**
 * How long a caller waits: until the deadline, and then for the grace period.
 * @typedef {object} CallOptions
 * @property {number} [deadline] A local time. By default, the grace period starts immediately.
 * @property {number} [grace] On the awake clock. The default is the client's timeout.
 * @property {AbortSignal} [signal] Ends the wait early.
 * @property {() => void} [onQueued] Called if an acquire has to wait in the lock's queue.
 * @property {readonly LockSpec[]} [released] Makes the call a background release of these locks.
 */

/** A caller that waits for a request. */
class Call {
  /** @readonly */
  options;
  /** @readonly */
  began;
  #graceLeft;

  /**
   * @param {CallOptions} options
   * @param {number} began On the awake clock.
   * @param {number} timeout The client's.
   */
  constructor(options, began, timeout) {
    this.options = options;
    this.began = began;
    this.#graceLeft = options.grace ?? timeout;
  }

  /**
   * Counts a tick, and reports whether the caller gives up.
   * @param {number} time The local time.
   * @param {number} step How far the awake clock has advanced since the last tick.
   */
  givesUp(time, step) {
    const { deadline = -Infinity, signal } = this.options;
    if (time >= deadline) {
      this.#graceLeft -= step;
    }
    return this.#graceLeft < 0 || Boolean(signal?.aborted);
  }
}

/** One command, from its first attempt to its result. */
class Request {
  /** @readonly */
  command;
  /**
   * The locks of a background release.
   * @readonly
   */
  released;
  /** 0 until the request is first sent. */
  id = 0;
  line = '';
  attempts = 0;
  /** The local time of the first attempt. */
  sent = 0;
  /** When the line was first written to the current connection, on the session's awake clock. */
  written = 0;
  /** The local time at which to send the line again, if the node has asked for that. */
  retryAt = Infinity;
  /**
   * A `done` event that has overtaken the response.
   * @type {Result | undefined}
   */
  earlyResult;
  /**
   * Receives the result. A request in the background has none.
   * @type {((result: Result) => void) | undefined}
   */
  resolve;

  /**
   * @param {Command} command
   * @param {readonly LockSpec[]} [released]
   */
  constructor(command, released) {
    this.command = command;
    this.released = released;
  }

  /**
   * Returns what must execute before the session closes, if this unfinished request could
   * otherwise leave the min hold or the run of a grant that no caller has received, or lose a
   * run's result.
   * @returns {Command | undefined}
   */
  withdrawal() {
    const { command, id } = this;
    switch (command.op) {
      case 'acquire':
        return (command.min_hold_ms || command.job) && id !== 0
          ? { op: 'abandon', target: id }
          : undefined;
      case 'release':
        return command.void || command.end ? command : undefined;
      case 'abandon':
      case 'report':
        return command;
      default:
        return undefined;
    }
  }
}

/** The requests of a session that have no response yet. */
class RequestWindow {
  /** The last event that the session has handled. */
  seen = 0;

  #link;
  #clock;
  #releases;
  #nextId = 1;
  #mark = 1;
  /**
   * Requests that wait for a connection or for room in the window, in order.
   * @type {Set<Request>}
   */
  #backlog = new Set();
  /** @type {Map<number, Request>} */
  #inFlight = new Map();

  /**
   * @param {Link} link
   * @param {{ awakeTime: number }} clock
   * @param {PendingReleases} [releases]
   */
  constructor(link, clock, releases) {
    this.#link = link;
    this.#clock = clock;
    this.#releases = releases;
  }

  /** The ID that the next request gets. */
  get nextId() {
    return this.#nextId;
  }

  /** The lowest ID without a response. */
  get mark() {
    return this.#mark;
  }

  /**
   * Returns the request in flight with this ID, if any.
   * @param {number} id
   */
  get(id) {
    return this.#inFlight.get(id);
  }

  /**
   * Sends a request as soon as possible.
   * @param {Request} request
   */
  add(request) {
    if (this.#releases?.defers(request)) {
      return;
    }
    if (this.#backlog.size === 0 && this.#hasRoom()) {
      this.issue(request);
    } else {
      this.#backlog.add(request);
    }
  }

  /**
   * Numbers a request and sends it, even if the window is full. Only a renewal may exceed it.
   * @param {Request} request
   */
  issue(request) {
    const id = this.#nextId++;
    const fields = JSON.stringify(request.command).slice(1);
    request.id = id;
    request.line = `{"id":${id},"mark":${this.#mark},"seen":${this.seen},${fields}\n`;
    request.sent = now();
    this.#inFlight.set(id, request);
    this.#write(request);
  }

  /**
   * Stops sending a request, which makes room for others.
   * @param {Request} request
   */
  remove(request) {
    if (this.#forget(request)) {
      this.#advance();
    }
  }

  requests() {
    return [...(this.#releases?.deferred() ?? []), ...this.#inFlight.values(), ...this.#backlog];
  }

  /**
   * Stops sending all requests, and returns them.
   * @param {boolean} sparesReleases Whether background releases continue.
   */
  clear(sparesReleases) {
    // Deferred requests come first, so forgetting a release resumes none.
    const cleared = this.requests().filter(({ released }) => !(sparesReleases && released));
    cleared.forEach(request => this.#forget(request));
    this.#advance();
    return cleared;
  }

  /** Sends everything to a new connection. */
  resendAll() {
    for (const request of this.#inFlight.values()) {
      this.#write(request);
    }
    this.#issueBacklog();
  }

  /**
   * Resends the requests whose pause has ended. That does not restart the node's timeout, because
   * a partitioned node would respond with `retry` forever.
   * @param {number} time The local time.
   */
  retry(time) {
    for (const request of this.#inFlight.values()) {
      if (time >= request.retryAt) {
        this.#attempt(request);
      }
    }
  }

  /** Returns when the oldest request in flight was written, or Infinity. */
  oldestWritten() {
    const [oldest] = this.#inFlight.values();
    return oldest?.written ?? Infinity;
  }

  /** @param {Request} request */
  #forget(request) {
    this.#releases?.remove(request).forEach(ready => this.#backlog.add(ready));
    return this.#inFlight.delete(request.id) || this.#backlog.delete(request);
  }

  #advance() {
    while (this.#mark < this.#nextId && !this.#inFlight.has(this.#mark)) {
      this.#mark++;
    }
    this.#issueBacklog();
  }

  #hasRoom() {
    return this.#link.isReady && this.#nextId < this.#mark + LIMITS.window;
  }

  #issueBacklog() {
    for (const request of this.#backlog) {
      if (!this.#hasRoom()) {
        return;
      }
      this.#backlog.delete(request);
      this.issue(request);
    }
  }

  /** @param {Request} request */
  #write(request) {
    request.written = this.#clock.awakeTime;
    this.#attempt(request);
  }

  /** @param {Request} request */
  #attempt(request) {
    request.attempts++;
    request.retryAt = Infinity;
    this.#link.write(request.line);
  }
}

module.exports = { Call, Request, RequestWindow };
