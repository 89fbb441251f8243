// The fake's side of the protocol. Its connections never break, so it never sees a retry.
'use strict';

const { now } = require('../clock.js');
const { Claim } = require('./claim.js');
const { Values } = require('./values.js');

/** @import { Address, Connection, ConnectionHandler } from '../cluster.js' */
/** @import { AcquireCommand, Command, DetachCommand, LockState, Message } from '../protocol.js' */
/** @import { OpenCommand, Result, StoreCommand } from '../protocol.js' */
/** @import { Claimant } from './claim.js' */
/** @import { LockTable } from './table.js' */

/** @type {Result} */
const OK = { status: 'ok' };
/** @type {Result} */
const NOT_HELD = { status: 'not_held', error: 'the grant is not held' };

/** The Network of a fake cluster's clients. */
class FakeNode {
  isFake = true;
  isResolving = false;
  ownTurn = async () => {}; // a test that advances fake timers awaits only promises

  #table;
  #values = new Values();
  /** @type {(() => void)[]} */
  #deliveries = [];

  /** @param {LockTable} table */
  constructor(table) {
    this.#table = table;
  }

  /** @returns {Address[]} */
  addresses() {
    const endpoint = { address: 'fake:7600', host: 'fake', port: 7600 };
    return [{ label: endpoint.address, endpoint, ip: '' }];
  }

  lookUp() {}

  /**
   * @param {Address} _address
   * @param {ConnectionHandler} handler
   * @returns {Connection}
   */
  connect(_address, handler) {
    this.#post(() => handler.upgraded({ role: 'leader' }));
    return new FakeSession(this.#table, this.#values, message => {
      this.#post(() => handler.receive(message));
    });
  }

  /** Gives the clients all messages that are on their way, in order. */
  deliver() {
    while (this.#deliveries.length > 0) {
      this.#deliveries.shift()?.();
    }
  }

  /** @param {() => void} delivery */
  #post(delivery) {
    if (this.#deliveries.push(delivery) === 1) {
      Promise.resolve().then(() => this.deliver()); // fake timers can replace queueMicrotask
    }
  }
}

/**
 * A session, which lasts as long as its only connection.
 * @implements {Connection}
 * @implements {Claimant}
 */
class FakeSession {
  ttl = 0;
  label = '';
  notify;

  #table;
  #values;
  /**
   * Waiting and granted acquires, by request ID.
   * @type {Map<number, Claim>}
   */
  #claims = new Map();
  /**
   * The parked claims that an abandon of their detach would end, by request ID.
   * @type {Map<number, Claim>}
   */
  #detached = new Map();

  /**
   * @param {LockTable} table
   * @param {Values} values
   * @param {(message: Message) => void} notify
   */
  constructor(table, values, notify) {
    this.#table = table;
    this.#values = values;
    this.notify = notify;
  }

  /** @param {string} line */
  write(line) {
    /** @type {OpenCommand | (Command & { id: number })} */
    const request = JSON.parse(line);
    if (request.op === 'open') {
      this.ttl = request.ttl_ms;
      this.label = request.label;
      this.notify({ event: 'opened', session: '1' });
      return;
    }
    const result = this.#execute(request.id, request);
    this.notify({ ...result, id: request.id, at_ms: now() });
  }

  ping() {} // no request waits for its response

  destroy() {
    // The latest first, so that no waiter of this session is granted one of its earlier locks.
    for (const claim of [...this.#claims.values()].reverse()) {
      this.#table.release(claim);
    }
  }

  /** @param {Claim} claim */
  forget(claim) {
    this.#claims.delete(claim.id);
  }

  /**
   * @param {number} id
   * @param {Command} command
   * @returns {Result}
   */
  #execute(id, command) {
    switch (command.op) {
      case 'acquire':
        return this.#acquire(id, command);
      case 'abandon':
        return this.#abandon(command.target);
      case 'detach':
        return this.#detach(id, command);
      case 'finish':
        return this.#table.finish(command);
      case 'release':
        return this.#withClaim(command.grant, claim => {
          if (command.end) {
            claim.job?.report(claim.tokens[0], command.end);
          }
          if (command.frees && claim.ticket) {
            claim.ticket.isFinished = true;
          }
          return command.void ? this.#table.abandon(claim) : this.#table.release(claim);
        });
      case 'report':
        return this.#table.job(command.name).report(command.token, command.end) ? OK : NOT_HELD;
      case 'extend':
        return this.#withClaim(command.grant, claim => {
          if (claim.command.max_hold_ms) {
            this.#table.extend(claim, command.max_hold_ms);
          }
        });
      case 'watch':
        return this.#withClaim(command.grant, claim => this.#table.watch(claim));
      case 'store':
        return this.#store(command);
      case 'inspect':
        return { ...OK, lock: this.#inspect(command.name) };
      case 'declare':
        return OK;
      case 'renew':
        return { ...OK, last_event: 0 }; // no response overtakes an event, so they have no numbers
      case 'close':
        this.destroy();
        return OK;
    }
  }

  /**
   * @param {number} id
   * @param {DetachCommand} command
   * @returns {Result}
   */
  #detach(id, command) {
    const claim = this.#claims.get(Number(command.grant));
    if (!claim) {
      return NOT_HELD;
    }
    const ticket = this.#table.detach(claim, command);
    if (ticket.keepsEarlier) {
      return { ...OK, keeps_ticket: true };
    }
    this.#detached.set(id, ticket.claim);
    return OK;
  }

  /** @param {number} target The ID of an acquire or a detach. */
  #abandon(target) {
    const claim = this.#claims.get(target) ?? this.#detached.get(target);
    if (claim && claim.state !== 'ended') {
      this.#table.abandon(claim);
    }
    return OK;
  }

  /**
   * @param {string | number} id Of a grant or its request.
   * @param {(claim: Claim) => void} action
   */
  #withClaim(id, action) {
    const claim = this.#claims.get(Number(id));
    if (!claim) {
      return NOT_HELD;
    }
    action(claim);
    return OK;
  }

  /**
   * @param {number} id
   * @param {AcquireCommand} command
   * @returns {Result}
   */
  #acquire(id, command) {
    const problem = problemOf(command);
    if (problem) {
      return { status: 'invalid', error: problem };
    }
    const within = (command.within ?? []).flatMap(grant => this.#claims.get(Number(grant)) ?? []);
    const claim = new Claim(this, id, command, within);
    this.#claims.set(id, claim);
    return this.#table.acquire(claim);
  }

  /**
   * @param {StoreCommand} command
   * @returns {Result}
   */
  #store(command) {
    const claim = this.#claims.get(Number(command.grant));
    if (!claim) {
      return NOT_HELD;
    }
    const index = claim.names.indexOf(command.name);
    const { mode } = claim.command.locks[index];
    if (mode) {
      const status = mode === 'shared' ? 'mode_conflict' : 'kind_conflict';
      return { status, error: 'only an exclusive holder can store a value' };
    }
    this.#values.store(command, claim.tokens[index]);
    return OK;
  }

  /**
   * @param {string} name
   * @returns {LockState}
   */
  #inspect(name) {
    const lock = this.#table.lock(name);
    /** @type {LockState['holders']} */
    const holders = [...lock.holders].map(([claim, { mode, permits = 0 }]) => ({
      mode: mode ?? 'exclusive',
      permits,
      owner: claim.command.candidate,
      token: claim.tokens[claim.names.indexOf(name)],
      who: claim.command.who,
      why: claim.command.why,
      label: claim.claimant.label,
      held_ms: Date.now() - claim.grantedAt,
    }));
    return {
      holders,
      limit: lock.limit,
      permits_held: holders.reduce((sum, { permits }) => sum + permits, 0),
      blocker: lock.waiters.size > 0 ? { who: 'an earlier waiter' } : undefined,
      stored: this.#values.load(name),
    };
  }
}

/**
 * Applies the node's rules that the client does not check itself.
 * @param {AcquireCommand} command
 */
function problemOf(command) {
  const { locks, candidate, min_hold_ms: minHold = 0, max_hold_ms: maxHold = Infinity } = command;
  if (new Set(locks.map(({ name }) => name)).size < locks.length) {
    return 'an acquire must not name a lock twice';
  }
  if (candidate?.startsWith('~')) {
    return 'a candidate must not start with "~"';
  }
  return minHold > maxHold ? 'the min hold must not exceed the max hold' : undefined;
}

module.exports = { FakeNode };
