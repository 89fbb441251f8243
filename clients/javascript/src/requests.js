// A request has one ID and one line, which every retry repeats, so the cluster executes it once.
'use strict';

const { now } = require('./clock.js');
const { LIMITS, namesOfTicket } = require('./protocol.js');
const { isFromNode } = require('./results.js');

/** @import { CallOptions } from './calls.js' */
/** @import { Connector } from './connector.js' */
/** @import { Command, Result, TicketFields } from './protocol.js' */
/** @import { PendingReleases } from './releases.js' */

/** The cluster's own verdicts on a detach, which every copy of the request gets. */
const DETACH_VERDICTS = ['ok', 'not_held', 'mode_conflict'];
/** A node can give these by itself, while another one executes a copy. */
const DETACH_REJECTIONS = ['forbidden', 'invalid', 'level', 'limit', 'unsupported'];

/** One command, from its first attempt to its result. */
class Request {
  /** @readonly */
  command;
  /**
   * The locks of a background release.
   * @readonly
   */
  released;
  /**
   * The local time at which an acquire's wait ends.
   * @readonly
   */
  deadline;
  /**
   * See CallOptions.
   * @readonly
   */
  onEnd;
  /**
   * The detach that it abandons, which has the previous ID.
   * @type {Request | undefined}
   */
  withdraws;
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
  /** Why a node last asked for that. */
  refusal = '';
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
   * @param {CallOptions} [options]
   */
  constructor(command, { released, deadline = Infinity, onEnd } = {}) {
    this.command = command;
    this.released = released;
    this.deadline = deadline;
    this.onEnd = onEnd;
  }

  /** Deducts the time in the backlog from an acquire's wait. It must precede the first attempt. */
  shortenWait() {
    const { command, deadline } = this;
    if (command.op === 'acquire' && command.wait_ms > 0) {
      command.wait_ms = Math.max(Math.ceil(deadline - now()), 1);
    }
  }

  /** How many IDs it takes. A detach reserves one for its abandon: see RequestWindow.withdraw. */
  get width() {
    return this.command.op === 'detach' ? 2 : 1;
  }

  /**
   * Reports whether this is a detach that might have executed, or still might, despite its result.
   * @param {Result} result
   */
  isDetachInDoubt(result) {
    if (this.command.op !== 'detach' || this.id === 0) {
      return false;
    }
    const isRejected = this.attempts === 1 && DETACH_REJECTIONS.includes(result.status);
    return !(isFromNode(result) && (isRejected || DETACH_VERDICTS.includes(result.status)));
  }

  /**
   * Returns what must execute before the session closes, if this unfinished request could
   * otherwise leave the min hold or the run of a grant that no caller has received, or lose a run's
   * result.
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

  #connector;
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
   * @param {Connector} connector
   * @param {{ awakeTime: number }} clock
   * @param {PendingReleases} releases
   */
  constructor(connector, clock, releases) {
    this.#connector = connector;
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
    if (this.#releases.defers(request)) {
      return;
    }
    if (this.#backlog.size === 0 && this.#hasRoom(request)) {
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
    const id = this.#nextId;
    this.#nextId += request.width;
    this.#issueAs(id, request);
  }

  /**
   * Replaces a detach in flight by its abandon. The cluster finds the detached hold through the
   * detach's response, which it keeps only until `mark` passes it. So `mark` waits for the abandon,
   * which would never fit into a full window if it had no ID yet.
   * @param {Request} detach
   * @param {TicketFields} ticket Tries and reads of its locks wait, as for a background release.
   */
  withdraw(detach, ticket) {
    const released = namesOfTicket(ticket).map(name => ({ name }));
    const { id: target, onEnd } = detach;
    const abandon = new Request({ op: 'abandon', target }, { released, onEnd });
    abandon.withdraws = detach;
    this.#releases.defers(abandon);
    this.#forget(detach);
    this.#issueAs(detach.id + 1, abandon);
  }

  /**
   * @param {number} id
   * @param {Request} request
   */
  #issueAs(id, request) {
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
    return [...this.#releases.deferred(), ...this.#inFlight.values(), ...this.#backlog];
  }

  /**
   * Stops sending all requests, and returns them.
   * @param {boolean} sparesReleases Whether background releases continue.
   */
  clear(sparesReleases) {
    // Deferred requests come first, so forgetting a release resumes none.
    const cleared = this.requests().filter(each => !(sparesReleases && this.#releases.has(each)));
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
    this.#releases.remove(request).forEach(ready => this.#backlog.add(ready));
    return this.#inFlight.delete(request.id) || this.#backlog.delete(request);
  }

  #advance() {
    while (this.#mark < this.#nextId && this.#isSettled(this.#mark)) {
      this.#mark++;
    }
    this.#issueBacklog();
  }

  /** @param {number} id */
  #isSettled(id) {
    // fault:javascript-mark-passes-unknown-detach this.#inFlight.get(id + 1)?.withdraws -> false
    return !this.#inFlight.has(id) && !this.#inFlight.get(id + 1)?.withdraws;
  }

  /** @param {Request} request */
  #hasRoom({ width }) {
    return this.#connector.isReady && this.#nextId + width <= this.#mark + LIMITS.window;
  }

  #issueBacklog() {
    for (const request of this.#backlog) {
      if (!this.#hasRoom(request)) {
        return;
      }
      this.#backlog.delete(request);
      request.shortenWait();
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
    this.#connector.write(request.line);
  }
}

module.exports = { Request, RequestWindow };
