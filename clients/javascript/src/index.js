// Distributed locks, semaphores and leader election with leases and fencing tokens.
//
// A call passes through these modules, from the API down to the socket:
//
//   client, lock, grant            the public classes, which validate arguments
//   detach, resume, ticket         hand a lock to another process
//   discard, finish                end a ticket, even after its session has ended
//   job, run, reports              run a function once per slot, and record its result
//   declarations, fingerprint      tell the cluster a job's schedule and arguments
//   acquire                        turns one acquire into requests, and delivers only valid grants
//   core, running, exit            close the session, once no work runs under its locks
//   session, calls                 send requests until they have a result, or time out
//   holds, lease, clock            decide locally whether a grant is valid, or valid again
//   nesting, retention             stop what a lost grant encloses, and keep its lock meanwhile
//   requests                       numbers requests, so that a retry executes only once
//   connector, cluster             notice an unhealthy connection, and stay with one cluster
//   search, dial, attempts         find a better node, with at most one dial per address
//   network, resolver, credentials look up addresses and read files, off the event loop
//   connection, upgrade, frames    JSON lines in a WebSocket, over TCP or TLS
//
// The manual is docs/guide/javascript.md, and the protocol is test/conformance/PROTOCOL.md.

/// <reference lib="esnext.disposable" preserve="true" />
'use strict';

const { Client } = require('./client.js');
const {
  LockdError,
  ClosedError,
  ConflictError,
  DeadlockError,
  ForbiddenError,
  HoldEndedError,
  InvalidError,
  LockLostError,
  NotAcquiredError,
  NotHeldError,
  NotRunError,
  UnavailableError,
  UnsupportedError,
} = require('./errors.js');

/** @typedef {import('./acquire.js').AcquireOptions} AcquireOptions */
/** @typedef {import('./settings.js').ClientOptions} ClientOptions */
/** @typedef {import('./detach.js').DetachOptions} DetachOptions */
/** @typedef {import('./discard.js').DiscardOptions} DiscardOptions */
/** @typedef {import('./lock.js').Election} Election */
/** @typedef {import('./grant.js').Grant} Grant */
/** @typedef {import('./lock.js').Holder} Holder */
/**
 * @template {unknown[]} [Args=[]]
 * @template [Value=unknown]
 * @typedef {import('./job.js').JobFunction<Args, Value>} JobFunction
 */
/** @typedef {import('./job.js').JobOptions} JobOptions */
/** @typedef {import('./lock.js').Lock} Lock */
/** @typedef {import('./client.js').LockOptions} LockOptions */
/** @typedef {import('./settings.js').Report} Report */
/** @typedef {import('./resume.js').ResumeOptions} ResumeOptions */
/** @typedef {import('./resume.js').Resumption} Resumption */
/** @typedef {import('./lock.js').RWLock} RWLock */
/** @typedef {import('./job.js').ScheduledGrant} ScheduledGrant */
/**
 * @template [Value=string]
 * @typedef {import('./lock.js').Stored<Value>} Stored
 */

/**
 * The version of this package.
 * @type {string}
 */
const version = '0.3.0';

module.exports = {
  version,
  Client,
  LockdError,
  ClosedError,
  ConflictError,
  DeadlockError,
  ForbiddenError,
  HoldEndedError,
  InvalidError,
  LockLostError,
  NotAcquiredError,
  NotHeldError,
  NotRunError,
  UnavailableError,
  UnsupportedError,
};
