// Keeps a client from seeing the releases for which its callers do not wait.
'use strict';

const { isFromNode, namesOf } = require('./results.js');
const { warn } = require('./runtime.js');

/** @import { Hold } from './hold.js' */
/** @import { Command, LockSpec, Result } from './protocol.js' */
/** @import { Request } from './requests.js' */

/** It leaves most of the window to other requests. */
const PENDING_MAX = 256;

/** A session's background releases, and the requests that wait for them. */
class PendingReleases {
  /**
   * The locks of each release.
   * @type {Map<Request, readonly LockSpec[]>}
   */
  #pending = new Map();
  /**
   * The releases for which each request still waits. Later ones do not prolong its wait.
   * @type {Map<Request, Set<Request>>}
   */
  #deferred = new Map();

  /** @param {Request} request */
  has(request) {
    return this.#pending.has(request);
  }

  get hasRoom() {
    return this.#pending.size < PENDING_MAX;
  }

  /**
   * Reports whether a hold's release can run in the background. A run's result must be recorded, a
   * candidate could re-enter its term, and an enclosed acquire could cause a false deadlock.
   * @param {Hold} hold
   */
  admits(hold) {
    return !hold.isRun && !hold.candidacy && !hold.enclosed && this.hasRoom;
  }

  /**
   * Keeps later requests from overtaking a release whose caller has stopped waiting.
   * @param {Request} request
   * @param {readonly LockSpec[]} locks
   */
  adopt(request, locks) {
    if (this.hasRoom) {
      this.#pending.set(request, locks);
    }
  }

  /**
   * Makes the session's `close` follow a release, however many are pending.
   * @param {Request} request
   */
  precedeClose(request) {
    this.#pending.set(request, this.#pending.get(request) ?? []);
  }

  /**
   * Notes a new request, and reports whether it must wait.
   * @param {Request} request
   */
  defers(request) {
    if (request.released) {
      this.#pending.set(request, request.released);
      return false;
    }
    if (this.#pending.size === 0) {
      return false;
    }
    const earlier = [...this.#pending]
      .filter(([, released]) => wouldSee(request.command, released))
      .map(([release]) => release);
    if (earlier.length > 0) {
      this.#deferred.set(request, new Set(earlier));
    }
    return earlier.length > 0;
  }

  /**
   * Forgets a request, and returns those that need wait no longer.
   * @param {Request} request
   */
  remove(request) {
    const ready = [];
    this.#deferred.delete(request);
    if (this.#pending.delete(request)) {
      for (const [other, earlier] of this.#deferred) {
        if (earlier.delete(request) && earlier.size === 0) {
          this.#deferred.delete(other);
          ready.push(other);
        }
      }
    }
    return ready;
  }

  deferred() {
    return [...this.#deferred.keys()];
  }

  /**
   * Warns if a background release has finally failed. After a timeout, it is still being sent.
   * A lost grant's release has no receiver, and its holder already knows of the loss. A finish
   * replaces a resumed grant's release that ends with its session.
   * @param {Request} request
   * @param {Result} result
   */
  report({ released, resolve, onEnd }, result) {
    const isFinal = isFromNode(result) || (result.status !== 'unavailable' && !onEnd);
    if (released && resolve && isFinal && result.status !== 'ok') {
      warn(`the background release of ${namesOf(released)} failed: ${result.error}`);
    }
  }
}

/**
 * Reports whether a command's result could differ if it overtook a release.
 * @param {Command} command
 * @param {readonly LockSpec[]} released
 */
function wouldSee(command, released) {
  switch (command.op) {
    case 'inspect':
      return released.some(({ name }) => name === command.name);
    case 'acquire': {
      // A plain acquire just queues behind the release, unless the kinds or limits conflict.
      const isPlain = command.wait_ms !== 0 && !command.candidate && !command.job;
      return command.locks.some(({ name, limit }) =>
        released.some(other => other.name === name && (!isPlain || other.limit !== limit)),
      );
    }
    default:
      return command.op === 'close';
  }
}

module.exports = { PendingReleases };
