/// <reference lib="esnext.disposable" preserve="true" />
export type AcquireOptions = import("./acquire.js").AcquireOptions;
export type AcquireReport = import("./settings.js").AcquireReport;
export type ClientOptions = import("./settings.js").ClientOptions;
export type Election = import("./lock.js").Election;
export type Grant = import("./grant.js").Grant;
export type JobFunction<Args extends unknown[] = [], Value = unknown> = import("./job.js").JobFunction<Args, Value>;
export type JobOptions = import("./job.js").JobOptions;
export type Lock = import("./lock.js").Lock;
export type LockOptions = import("./client.js").LockOptions;
export type ManagerStats = import("./manager.js").ManagerStats;
export type ReadWriteLock = import("./lock.js").ReadWriteLock;
export type ScheduledGrant = import("./job.js").ScheduledGrant;
export type Stored<Value = string> = import("./lock.js").Stored<Value>;
/** @typedef {import('./acquire.js').AcquireOptions} AcquireOptions */
/** @typedef {import('./settings.js').AcquireReport} AcquireReport */
/** @typedef {import('./settings.js').ClientOptions} ClientOptions */
/** @typedef {import('./lock.js').Election} Election */
/** @typedef {import('./grant.js').Grant} Grant */
/**
 * @template {unknown[]} [Args=[]]
 * @template [Value=unknown]
 * @typedef {import('./job.js').JobFunction<Args, Value>} JobFunction
 */
/** @typedef {import('./job.js').JobOptions} JobOptions */
/** @typedef {import('./lock.js').Lock} Lock */
/** @typedef {import('./client.js').LockOptions} LockOptions */
/** @typedef {import('./manager.js').ManagerStats} ManagerStats */
/** @typedef {import('./lock.js').ReadWriteLock} ReadWriteLock */
/** @typedef {import('./job.js').ScheduledGrant} ScheduledGrant */
/**
 * @template [Value=string]
 * @typedef {import('./lock.js').Stored<Value>} Stored
 */
/**
 * The version of this package.
 * @type {string}
 */
export const version: string;
import { Client } from "./client.js";
import { LockManager } from "./manager.js";
import { LockdError } from "./errors.js";
import { ClosedError } from "./errors.js";
import { DeadlockError } from "./errors.js";
import { ForbiddenError } from "./errors.js";
import { InvalidError } from "./errors.js";
import { LockLostError } from "./errors.js";
import { NotAcquiredError } from "./errors.js";
import { NotHeldError } from "./errors.js";
import { UnavailableError } from "./errors.js";
import { UnsupportedError } from "./errors.js";
export { Client, LockManager, LockdError, ClosedError, DeadlockError, ForbiddenError, InvalidError, LockLostError, NotAcquiredError, NotHeldError, UnavailableError, UnsupportedError };
