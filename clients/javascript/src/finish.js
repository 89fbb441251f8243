// A ticket's locks outlive every session, so whatever ends the ticket must outlive its session too.
// A worker succeeds, and a partition ends its session before the release arrives. The queue drops
// the message, and without a finish the locks would stay held for the detach's whole max hold.
//
// A discard, a failed handoff and a detach that could not be abandoned need the same request. See
// "Finish a ticket" in test/conformance/PROTOCOL.md. Times are in milliseconds.
'use strict';

const { TICK, now } = require('./clock.js');
const { cancelCloseAtExit, closeAtExit } = require('./exit.js');
const { RELEASED, isFromNode, namesOf } = require('./results.js');
const { timers, warn, warnAtExit } = require('./runtime.js');
const { newSalt } = require('./unique.js');

/** @import { Closable } from './exit.js' */
/** @import { Result } from './protocol.js' */
/** @import { Session } from './session.js' */
/** @import { Ticket } from './ticket.js' */

/** The pause doubles while a worker has the lock, because each attempt costs a commit. */
const PAUSE = { min: 50, max: 1000 };

/** @type {Result} */
const FINISHED = { status: 'ok' };
/** @type {Result} */
const UNRELEASED = { status: 'busy', error: 'the release that frees it has failed' };

/** The end of one ticket, until the cluster has confirmed or refused it, or the client gives up. */
class Finish {
  /** @readonly */
  ticket;
  /** @type {'awaits release' | 'sending' | 'ended'} */
  state = 'awaits release';
  /**
   * Resolves to `ok` if nothing is left to do.
   * @readonly
   * @type {{ promise: Promise<Result>, resolve: (result: Result) => void }}
   */
  outcome = Promise.withResolvers();
  /** Whether a caller waits that will report a refusal. */
  hasCaller = false;
  /** Whether the last attempt has found a worker, which only feature level 2 must wait for. */
  isBusy = false;

  /** @param {Ticket} ticket */
  constructor(ticket) {
    this.ticket = ticket;
  }
}

/** Delivers a client's finishes, in a session that exists only while there are some. */
class Finishes {
  #ttl;
  #newSession;
  /** @type {Set<Finish>} */
  #pending = new Set();
  /** @type {Session | undefined} */
  #session;
  /** Resolves once the last session has been closed. */
  #sessionClosed = Promise.resolve();
  #isClosed = false;
  /** @type {Closable} */
  #atExit = {
    close: () => this.#drain(now() + this.#ttl, 'the event loop has ended'),
    exitsNow: () => {
      this.#pending.forEach(({ ticket }) => warnAtExit(staysHeld(ticket, 'the process exits')));
    },
  };

  /**
   * @param {number} ttl
   * @param {() => Session} newSession Returns one that never delays the exit.
   */
  constructor(ttl, newSession) {
    this.#ttl = ttl;
    this.#newSession = newSession;
  }

  /**
   * Finishes a ticket in the background.
   * @param {Ticket} ticket
   */
  start(ticket) {
    const finish = this.expect(ticket);
    this.#send(finish);
    return finish;
  }

  /**
   * Records that a release is about to free a ticket's locks. `released` must follow.
   * @param {Ticket} ticket
   */
  expect(ticket) {
    const finish = new Finish(ticket);
    if (this.#pending.size === 0) {
      closeAtExit(this.#atExit);
    }
    this.#pending.add(finish);
    if (this.#isClosed) {
      this.#drain(now() + this.#ttl, 'the client was closed');
    }
    return finish;
  }

  /**
   * Finishes the ticket unless its release has succeeded.
   * @param {Finish} finish
   * @param {Result} result The release's last one.
   */
  released(finish, result) {
    // fault:javascript-success-ends-with-session result.status === 'ok' -> true
    if (result.status === 'ok') {
      this.#end(finish, FINISHED);
    } else if (finish.state === 'awaits release') {
      this.#send(finish);
    }
  }

  /**
   * Resolves to a finish's outcome, or to `unavailable` while the finish continues.
   * @param {Finish} finish
   * @param {number} timeout
   * @param {AbortSignal} [signal] Ends the wait early.
   * @returns {Promise<Result>}
   */
  async wait(finish, timeout, signal) {
    return (await waitFor(finish.outcome.promise, timeout, signal)) ?? this.#unconfirmed(finish);
  }

  /**
   * Waits for the finishes, and gives up the rest. A later one gets a TTL.
   * @param {number} deadline A local time.
   * @param {string} why
   * @returns {Promise<Result | undefined>} Which locks stay held, if any do.
   */
  close(deadline, why) {
    this.#isClosed = true;
    return this.#drain(deadline, why);
  }

  /**
   * @param {number} deadline A local time.
   * @param {string} why
   * @returns {Promise<Result | undefined>}
   */
  async #drain(deadline, why) {
    const finishes = [...this.#pending];
    const outcomes = Promise.all(finishes.map(({ outcome }) => outcome.promise));
    // fault:javascript-close-drops-finish finishes.length > 0 -> false
    if (finishes.length > 0) {
      await waitFor(outcomes, deadline - now());
    }
    for (const finish of finishes.filter(({ state }) => state !== 'ended')) {
      const { error, cause } = this.#unconfirmed(finish);
      this.#end(finish, { status: 'closed', error: `${why}, and ${error}`, cause });
    }
    await waitFor(this.#sessionClosed, deadline - now());

    const results = await outcomes;
    const left = finishes.filter((_, i) => results[i] !== FINISHED);
    const first = results.find(result => result !== FINISHED);
    if (!first) {
      return undefined;
    }
    const others = left.length > 1 ? ` (and the locks of ${left.length - 1} more tickets)` : '';
    const status = first.status === 'closed' ? 'unavailable' : first.status;
    return { status, error: staysHeld(left[0].ticket, first.error) + others, cause: first.cause };
  }

  /**
   * @param {Finish} finish
   * @returns {Result}
   */
  #unconfirmed({ isBusy }) {
    if (isBusy) {
      const error = 'a worker still has the lock, which feature level 2 must wait for';
      return { status: 'unavailable', error };
    }
    return (
      this.#session?.unavailable() ?? { status: 'unavailable', error: 'no node has responded' }
    );
  }

  /**
   * Sends a finish in one session after another. It never rejects.
   * @param {Finish} finish
   */
  async #send(finish) {
    finish.state = 'sending';
    let pause = PAUSE.min;
    while (finish.state === 'sending') {
      if (!this.#session || this.#session.ended) {
        this.#session = this.#newSession();
      }
      const result = await attemptFinish(this.#session, finish.ticket);
      finish.isBusy = result.status === 'busy';
      if (finish.isBusy || result.status === 'limit') {
        await new Promise(resolve => timers.setTimeout(resolve, pause).unref());
        pause = Math.min(2 * pause, PAUSE.max);
      } else if (result.status === 'ok' || result.status === 'not_held') {
        this.#end(finish, FINISHED);
      } else if (!isSessionEnd(result)) {
        this.#end(finish, result);
      }
    }
  }

  /**
   * @param {Finish} finish
   * @param {Result} result
   */
  #end(finish, result) {
    if (!this.#pending.delete(finish)) {
      return;
    }
    finish.state = 'ended';
    finish.outcome.resolve(result);
    if (result !== FINISHED && (!finish.hasCaller || result.status === 'closed')) {
      warn(staysHeld(finish.ticket, result.error));
    }
    if (this.#pending.size === 0) {
      cancelCloseAtExit(this.#atExit);
      this.#sessionClosed = this.#session?.close('its work is done') ?? this.#sessionClosed;
      this.#session = undefined;
    }
  }
}

/**
 * Resolves to `busy` if the attempt must be repeated after a pause.
 * @param {Session} session
 * @param {Ticket} ticket
 */
async function attemptFinish(session, ticket) {
  const result = await session.call({ op: 'finish', ...ticket.fields() }, { grace: Infinity });
  const isUnknown = isFromNode(result) && ['level', 'unsupported'].includes(result.status);
  // fault:javascript-finish-needs-level-3 isUnknown && -> false &&
  return isUnknown && ticket.stage === 0 ? resumeAndFree(session, ticket) : result;
}

/**
 * Finishes a ticket at feature level 2.
 * @param {Session} session
 * @param {Ticket} ticket
 */
async function resumeAndFree(session, ticket) {
  const resumed = await session.call(
    { op: 'acquire', locks: ticket.locks, wait_ms: 0, salt: newSalt(), ...ticket.resumeFields() },
    { grace: Infinity },
  );
  const { hold } = resumed;
  if (!hold) {
    return resumed;
  }
  session.holds.end(hold, RELEASED);
  hold.frees = true;
  const released = await session.call(hold.releaseCommand(), { grace: Infinity });
  if (released.status === 'ok' || !isFromNode(released)) {
    return released;
  }
  await session.close('a release has failed'); // or its own grant would keep the lock busy
  return UNRELEASED;
}

/**
 * Reports whether a request has ended with its session, so that the next session can repeat it.
 * @param {Result} result
 */
function isSessionEnd(result) {
  return !isFromNode(result) && (result.status === 'lost' || result.status === 'closed');
}

/**
 * Resolves like a promise, or to undefined after a timeout or an abort, and keeps the process alive
 * meanwhile. Like a session, it polls the signal, and counts no time in a blocked event loop.
 * @template Value
 * @param {Promise<Value>} promise
 * @param {number} timeout
 * @param {AbortSignal} [signal]
 * @returns {Promise<Value | undefined>}
 */
function waitFor(promise, timeout, signal) {
  /** @type {PromiseWithResolvers<undefined>} */
  const { promise: givenUp, resolve: giveUp } = Promise.withResolvers();
  let left = timeout;
  let ticked = now();
  const timer = timers.setInterval(() => {
    const time = now();
    left -= Math.min(time - ticked, 2 * TICK);
    ticked = time;
    if (left <= 0 || signal?.aborted) {
      giveUp(undefined);
    }
  }, TICK);
  return Promise.race([promise, givenUp]).finally(() => timers.clearInterval(timer));
}

/**
 * @param {Ticket} ticket
 * @param {string | undefined} why
 */
function staysHeld({ locks }, why) {
  return (
    `${namesOf(locks)} might stay held for its ticket until the detach's maxHold ends, unless ` +
    `you discard the ticket or revoke the lock: ${why}`
  );
}

module.exports = { Finish, Finishes };
