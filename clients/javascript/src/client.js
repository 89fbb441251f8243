'use strict';

const { BridgeNetwork } = require('./bridge.js');
const { resolveConfig } = require('./config.js');
const { Core, kNetwork } = require('./core.js');
const { discard } = require('./discard.js');
const { InvalidError } = require('./errors.js');
const { Job } = require('./job.js');
const { Election, Lock, RWLock } = require('./lock.js');
const { SocketNetwork } = require('./network.js');
const { LIMITS } = require('./protocol.js');
const { errorOf } = require('./results.js');
const { Resumption } = require('./resume.js');
const { settingsOf } = require('./settings.js');
const { Ticket } = require('./ticket.js');
const {
  validateCount,
  validateDuration,
  validateMaxHold,
  validateOptions,
  validateText,
} = require('./validate.js');

/** @import { Target } from './acquire.js' */
/** @import { DiscardOptions } from './discard.js' */
/** @import { Grant } from './grant.js' */
/** @import { JobFunction, JobOptions, ScheduledGrant } from './job.js' */
/** @import { LockSpec } from './protocol.js' */
/** @import { ClientOptions } from './settings.js' */

/**
 * @typedef {object} LockOptions
 * @property {number} [maxHold] A grant is lost this many milliseconds after it was granted, unless
 *   you extend it. It must exceed 200, the least safety margin.
 * @property {number} [minHold] The lock stays unavailable for this many milliseconds after it was
 *   granted, even if the holder releases it or dies. It must not exceed `maxHold`.
 * @property {string} [who] The person or pipeline for which the lock is held, for listings.
 * @property {string} [why] The reason for the hold, for listings.
 */

const ELECTION_OPTIONS = ['maxHold', 'minHold'];
const LOCK_OPTIONS = [...ELECTION_OPTIONS, 'who', 'why'];
const SEMAPHORE_OPTIONS = [...LOCK_OPTIONS, 'permits'];

/**
 * A connection to a lockd cluster. Create one per process: it connects on first use, renews its
 * locks and fails over between nodes.
 *
 * A lock's name has 1 to 512 bytes. A wrong argument to any method throws InvalidError.
 *
 * @example
 * const client = new Client('127.0.0.1:7600');
 * await client.lock('nightly').run(grant => report(grant.token));
 * await client.close();
 */
class Client {
  #core;

  /**
   * Arguments override the `LOCKD_*` variables, which override the client configuration file.
   * It reads that file synchronously, like `require`, to report a mistake at the program's start.
   * No later call blocks the event loop.
   *
   * Under `lockd run`, all acquires are nested in the locks that `LOCKD_WITHIN` lists now.
   * @param {string | readonly string[]} [endpoints] The nodes, as HOST:PORT. Or, as an experiment,
   *   a backend's URL: local://, redis:// or etcd://. The client then runs the `lockd` in PATH as
   *   its child, and calls reject with UnsupportedError if there is none.
   * @param {ClientOptions} [options]
   * @throws {InvalidError} An argument or the configuration is wrong.
   * @throws {UnsupportedError} The URL is of another backend, such as mem://.
   */
  constructor(endpoints, options = {}) {
    const settings = settingsOf(options);
    const network = Reflect.get(options, kNetwork) ?? networkFor(resolveConfig(endpoints, options));
    this.#core = new Core(settings, network);
  }

  /**
   * Returns a lock that one holder has at a time.
   * @param {string} name
   * @param {LockOptions} [options]
   * @returns {Lock}
   */
  lock(name, options = {}) {
    validateOptions(options, LOCK_OPTIONS);
    return new Lock(this.#core, this.#target({ name }, options));
  }

  /**
   * Returns a read-write lock. Its writers and `lock(name)` are the same.
   * @param {string} name
   * @param {LockOptions} [options]
   * @returns {RWLock}
   */
  rwlock(name, options = {}) {
    const write = this.lock(name, options);
    const read = new Lock(this.#core, this.#target({ name, mode: 'shared' }, options));
    return new RWLock(read, write);
  }

  /**
   * Returns a lock whose acquires each take `permits` of a semaphore, or one by default.
   * @param {string} name
   * @param {number} limit How many permits there are. The lowest limit among the holders applies.
   * @param {LockOptions & { permits?: number }} [options] As for `lock`, and `permits`.
   * @returns {Lock}
   */
  semaphore(name, limit, options = {}) {
    const { permits = 1 } = validateOptions(options, SEMAPHORE_OPTIONS);
    /** @type {LockSpec} */
    const spec = {
      name,
      mode: 'permits',
      limit: validateCount('limit', limit, LIMITS.permits),
      permits: validateCount('permits', permits, limit),
    };
    return new Lock(this.#core, this.#target(spec, options));
  }

  /**
   * Returns a lock that acquires 1 to 64 locks together, and holds none of them while it waits.
   * But it waits in every queue, so later requests wait behind it, even for a free lock. Its
   * `isLocked` reports whether any of them is locked. To load a value, use that value's own lock.
   * @param {readonly (string | Lock)[]} locks Each is the name of an exclusive lock, or one of this
   *   client's locks or semaphores.
   * @param {LockOptions} [options] They apply to all the locks, which must have no other options.
   * @returns {Lock}
   */
  all(locks, options = {}) {
    const terms = this.#terms(validateOptions(options, LOCK_OPTIONS));
    if (!Array.isArray(locks) || !locks.every(l => typeof l === 'string' || l instanceof Lock)) {
      throw new InvalidError("all needs an array of names, locks, or an rwlock's read or write");
    }
    const specs = locks
      .map(lock => (lock instanceof Lock ? lock : this.lock(lock)))
      .flatMap(lock => Lock.specsOf(lock, this.#core, terms));
    if (specs.length === 0 || specs.length > LIMITS.locks) {
      throw new InvalidError(`an acquire takes 1 to ${LIMITS.locks} locks`);
    }
    return new Lock(this.#core, { locks: specs, ...terms });
  }

  /**
   * Returns an election, in which candidates lead in the order of their campaigns.
   * @param {string} name
   * @param {string} candidate What `leader` reports while this one leads: at most 128 bytes.
   * @param {Pick<LockOptions, 'maxHold' | 'minHold'>} [options]
   * @returns {Election}
   */
  election(name, candidate, options = {}) {
    validateOptions(options, ELECTION_OPTIONS);
    const target = this.#target({ name }, options);
    target.candidate = validateText('candidate', candidate, LIMITS.ownerSize);
    return new Election(this.#core, target);
  }

  /**
   * Returns the locks that a ticket hands over, for a worker to take: see `grant.handOff`. The
   * client needs the right to acquire each, but not the identity of the one that detached them.
   * @example
   * await client.resume(message.ticket).run(grant => exportAll(grant.token));
   * @param {string} ticket Surrounding white space is ignored.
   * @param {Pick<LockOptions, 'maxHold'>} [options] `maxHold` limits each worker's grant, and needs
   *   feature level 3. When it ends, the locks stay held for a redelivery.
   * @returns {Resumption}
   * @throws {InvalidError} The ticket is malformed.
   */
  resume(ticket, options = {}) {
    const parsed = Ticket.parse(ticket);
    const terms = this.#terms(validateOptions(options, ['maxHold']));
    return new Resumption(this.#core, { locks: parsed.locks, ticket: parsed, ...terms });
  }

  /**
   * Frees a ticket's locks, for a job that the queue has given up. It never ends running work: a
   * worker that has resumed the ticket keeps the locks, and any end of its grant frees them. At
   * feature level 2, the discard has to wait for that end.
   * @example
   * await client.discard(deadLetter.ticket);
   * @param {string} ticket Surrounding white space is ignored.
   * @param {DiscardOptions} [options]
   * @returns {Promise<void>} Resolves when nothing is left to do, also if the ticket had ended.
   * @throws {InvalidError} The ticket is malformed.
   * @throws {UnavailableError} The outcome is unknown. The client keeps trying in the background,
   *   until it is closed.
   * @throws {ForbiddenError} The client lacks the right to acquire one of the locks.
   * @throws {UnsupportedError} The backend has no tickets: it is redis:// or etcd://.
   * @throws {ClosedError} The client was closed before the call, or before the confirmation.
   */
  discard(ticket, options = {}) {
    return discard(this.#core.acting(), ticket, options);
  }

  /**
   * Returns a function for a scheduler to call on every replica. If the current slot is due, it
   * calls `work` under the job's lock, records the outcome, and settles as `lock.run` would.
   * It resolves to undefined if the slot is done, claimed by another tick, skipped behind a run
   * within its `maxRun`, or older than the job. The client declares the job in the background.
   *
   * The function rejects with NotRunError if the slot's window or attempts end without a
   * success, and with InvalidError if the cluster rejects the schedule or the clock, or the slot
   * was used for other arguments or, in this client, by another function. A rejection that no code
   * awaits becomes a process warning. So does a result that no node confirms in time: the slot
   * might then run again.
   * @template {unknown[]} Args
   * @template Value
   * @template {JobOptions} [Options=JobOptions]
   * @param {string | ((...args: any[]) => string)} name A function builds the name from each call's
   *   arguments, of which only plain data is then compared. The cluster knows such a job from its
   *   first tick.
   * @param {Options & Record<Exclude<keyof Options, keyof JobOptions>, never>} options
   * @param {(
   *   grant: Options extends { schedule: string } ? ScheduledGrant : Grant,
   *   ...args: Args
   * ) => Value} work Also gets the scheduler's arguments.
   * @returns {JobFunction<Args, Awaited<Value>>}
   */
  job(name, options, work) {
    return new Job(this.#core, options).wrap(name, work);
  }

  /**
   * Ends all grants, and rejects pending and later calls with ClosedError. If no node responds
   * within the client's timeout, the locks stay held for up to the TTL.
   *
   * While work runs under `run`, a job or `await using`, it only aborts that work's signals. All
   * grants stay valid until the last work has returned, and acquires `within` it continue.
   * It waits for functions for up to the client's timeout, unless one of them awaits this call,
   * but not for `await using` blocks. The last work then settles after the locks are released.
   *
   * It also waits, for up to a TTL, until the cluster has confirmed the end of each ticket whose
   * work has succeeded or that was discarded. So does the end of the event loop, but not
   * `process.exit`. All three warn of a lock that might stay held for its ticket.
   * @returns {Promise<void>}
   * @throws {UnavailableError} The end of such a ticket is not confirmed, or another LockdError if
   *   it was refused. The client is closed anyway. It rejects for no other reason, and never causes
   *   an unhandled rejection.
   */
  close() {
    // A signal's handler does not await the close, and the client has warned. An earlier `catch`
    // would cut the async stack trace that isAwaitedByWork reads.
    const closed = this.#close(() => void closed.catch(() => {}));
    return closed;
  }

  /**
   * @param {() => void} beforeRejection
   * @returns {Promise<void>}
   */
  async #close(beforeRejection) {
    const [own, standIn] = await Promise.all([this.#core.close(), this.#core.acting().close()]);
    const failure = own ?? standIn;
    if (failure) {
      beforeRejection();
      throw errorOf(failure);
    }
  }

  /**
   * Closes the client at the end of an `await using` block.
   * @returns {Promise<void>}
   */
  [Symbol.asyncDispose]() {
    return this.close();
  }

  /**
   * Returns the client's core, for adapters.
   * @internal
   * @param {Client} client
   */
  static coreOf(client) {
    return client.#core;
  }

  /**
   * @param {LockSpec} spec
   * @param {LockOptions} options
   * @returns {Target}
   */
  #target(spec, options) {
    validateText('a name', spec.name, LIMITS.nameSize);
    return { locks: [spec], ...this.#terms(options) };
  }

  /** @param {LockOptions} options */
  #terms({ maxHold, minHold, who, why }) {
    /** @type {LockOptions} */
    const terms = {};
    if (maxHold !== undefined) {
      terms.maxHold = validateMaxHold(maxHold);
    }
    if (minHold !== undefined && minHold !== 0) {
      terms.minHold = validateDuration('minHold', minHold, 0, terms.maxHold ?? LIMITS.hold);
    }
    if (who !== undefined && who !== '') {
      terms.who = validateText('who', who, LIMITS.noteSize);
    }
    if (why !== undefined && why !== '') {
      terms.why = validateText('why', why, LIMITS.noteSize);
    }
    return terms;
  }
}

/** @param {ReturnType<typeof resolveConfig>} config */
function networkFor(config) {
  return 'backend' in config ? new BridgeNetwork(config.backend) : new SocketNetwork(config);
}

module.exports = { Client };
