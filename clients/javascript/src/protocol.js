// The messages of test/conformance/PROTOCOL.md, which explains each field.
'use strict';

/**
 * One lock of an acquire.
 * @typedef {object} LockSpec
 * @property {string} name
 * @property {'shared' | 'permits'} [mode] Exclusive if absent.
 * @property {number} [permits]
 * @property {number} [limit]
 */

/**
 * @typedef {object} AcquireCommand
 * @property {'acquire'} op
 * @property {LockSpec[]} locks
 * @property {number} wait_ms
 * @property {number} salt
 * @property {number} [max_hold_ms]
 * @property {number} [min_hold_ms]
 * @property {string} [candidate]
 * @property {string} [who]
 * @property {string} [why]
 * @property {string[]} [within]
 * @property {JobSpec} [job]
 * @property {true} [resume]
 * @property {string} [hold_key]
 * @property {number} [stage]
 */

/**
 * Makes an acquire a run of a job.
 * @typedef {object} JobSpec
 * @property {string} name
 * @property {string} host
 * @property {number} [max_run_ms]
 * @property {string} [schedule]
 * @property {string} [tz]
 * @property {number} [window_ms]
 * @property {'either' | 'both'} [days]
 * @property {number} [attempts]
 * @property {boolean} [force]
 * @property {boolean} [catch_up]
 * @property {number} [clock_ms]
 * @property {number} [offset_s]
 * @property {string} [caller]
 * @property {string} [work]
 */

/** @typedef {{ verdict: string, slot_ms: number, deadline_ms: number, next_ms: number }} Tick */

/**
 * @typedef {object} RunEnd
 * @property {'ok' | 'failed' | 'not_started' | 'interrupted' | 'stopped'} result
 * @property {number} took_ms
 * @property {number} [code]
 * @property {string} [output]
 */

/**
 * @typedef {object} ReportCommand
 * @property {'report'} op
 * @property {string} name
 * @property {string} token
 * @property {string} secret
 * @property {RunEnd} end
 */

/**
 * @typedef {object} StoreCommand
 * @property {'store'} op
 * @property {string} grant
 * @property {string} name
 * @property {string} [value]
 * @property {string} [value_base64]
 */

/**
 * A request without its `id`, `mark` and `seen`.
 * @typedef {AcquireCommand
 *   | StoreCommand
 *   | ReportCommand
 *   | { op: 'declare', job: JobSpec }
 *   | { op: 'abandon', target: number }
 *   | { op: 'release', grant: string, void?: true, end?: RunEnd, frees?: true }
 *   | DetachCommand
 *   | FinishCommand
 *   | { op: 'extend', grant: string, max_hold_ms: number }
 *   | { op: 'watch', grant: string }
 *   | { op: 'inspect', name: string, brief: boolean }
 *   | { op: 'renew' }
 *   | { op: 'close' }} Command
 */

/**
 * A ticket in a request. It has `name` at stage 0, and otherwise `names` and `stage`.
 * @typedef {{ hold_key: string, name?: string, names?: string[], stage?: number }} TicketFields
 */

/** @typedef {{ op: 'detach', grant: string, max_hold_ms: number } & TicketFields} DetachCommand */

/** @typedef {{ op: 'finish' } & TicketFields} FinishCommand */

/**
 * The first line of a connection.
 * @typedef {object} OpenCommand
 * @property {'open'} op
 * @property {string} secret
 * @property {number} ttl_ms
 * @property {string} label
 * @property {string} [cluster]
 * @property {string} [session]
 * @property {number} [seen]
 * @property {string} [stamp]
 */

/**
 * Who was in the way of a refused acquire.
 * @typedef {object} Blocker
 * @property {string} name
 * @property {string} who
 * @property {string} [why]
 * @property {string} role
 * @property {number} for_ms
 * @property {number} [left_ms]
 */

/**
 * How a request ended: a node's response, or a local failure of the same shape.
 * @typedef {object} Result
 * @property {string} status
 * @property {number} [id] Absent in a local failure.
 * @property {string} [error]
 * @property {unknown} [cause] The exception behind a local failure.
 * @property {boolean} [isFromProxy] An HTTP error that a proxy or another server has caused.
 * @property {number} [at_ms]
 * @property {number} [last_event] Only in the response to a successful renewal.
 * @property {number} [retry_ms]
 * @property {number} [until_ms]
 * @property {string} [grant]
 * @property {string[]} [tokens]
 * @property {number} [count]
 * @property {boolean} [keeps_ticket] After a detach, an earlier ticket is still valid.
 * @property {LockState} [lock]
 * @property {Tick} [tick]
 * @property {Blocker} [blocked_by]
 * @property {import('./hold.js').Hold} [hold] The session adds it to a granted acquire's result.
 * @property {boolean} [isWithdrawn] The session adds it if a failed detach might have executed.
 */

/**
 * The result of an acquire whose status is `ok`.
 * @typedef {Result & { grant: string, tokens: string[], count: number }} Granted
 */

/**
 * What `inspect` reports.
 * @typedef {object} LockState
 * @property {HolderState[]} holders
 * @property {number} [holder_count]
 * @property {number} [limit]
 * @property {number} [permits_held]
 * @property {object} [blocker]
 * @property {StoredValue} [stored]
 */

/**
 * @typedef {object} HolderState
 * @property {'exclusive' | 'shared' | 'permits'} mode
 * @property {number} permits
 * @property {string} token
 * @property {string} label
 * @property {number} held_ms
 * @property {string} [owner]
 * @property {string} [who]
 * @property {string} [why]
 */

/**
 * @typedef {object} StoredValue
 * @property {string} [value]
 * @property {string} [value_base64]
 * @property {string} token
 * @property {number} age_ms
 */

/**
 * A line from the node.
 * @typedef {{ seen?: number, stamp?: string } & (
 *   | ({ event?: undefined, id: number } & Result)
 *   | ({ event: 'done', id: number } & Result)
 *   | ({ event: 'error' } & Result)
 *   | { event: 'opened', session: string, cluster?: string, forgets?: string }
 *   | { event: 'lost', grant: string, status: string }
 *   | { event: 'wanted', grant: string }
 *   | { event: 'behind' }
 *   | { event: 'members', cluster?: string, members: unknown }
 *   | { event: 'role', role: string }
 *   | { event: 'obstacle', error?: string }
 *   | { event: 'ended', status: string, error: string }
 * )} Message
 */

const DAY = 86_400_000;

/** The node's limits. Sizes are in bytes, and times in milliseconds. */
const LIMITS = Object.freeze({
  nameSize: 512,
  labelSize: 128,
  ownerSize: 128,
  noteSize: 1024,
  clusterSize: 64,
  valueSize: 4096,
  outputSize: 4096,
  scheduleSize: 128,
  zoneSize: 64,
  attempts: 255,
  locks: 64,
  within: 64,
  permits: 2 ** 32 - 1,
  stage: 2 ** 31 - 1,
  window: 1024,
  ttlMin: 500,
  ttlMax: DAY,
  hold: 365 * DAY,
  jobInterval: 400 * DAY,
  skew: 120_000,
});

/**
 * Reports whether a semaphore's holders are known to leave a permit.
 * @param {LockState} lock
 */
function hasFreePermit({ limit = 0, permits_held: held = 0 }) {
  // Holders without a total prove no room: a node of 0.1.0 sends none.
  return held > 0 && held < limit;
}

/** @param {TicketFields} fields */
function namesOfTicket({ name = '', names = [name] }) {
  return names;
}

module.exports = { LIMITS, hasFreePermit, namesOfTicket };
