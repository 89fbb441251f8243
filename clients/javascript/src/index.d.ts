/// <reference lib="esnext.disposable" />
// Times are in milliseconds. The manual is docs/guide/javascript.md in the lockd repository.
export interface Files { ca?: string; cert?: string; key?: string; tokenFile?: string; config?: string }
export interface ClientOptions extends Files { ttl?: number; timeout?: number; label?: string; cluster?: string }
export interface LockOptions { maxHold?: number }
export interface AcquireOptions { timeout?: number; signal?: AbortSignal; within?: Grant | readonly Grant[] }

export class Client implements AsyncDisposable {
  constructor(endpoints?: string | readonly string[], options?: ClientOptions);
  lock(name: string, options?: LockOptions): Lock;
  rwlock(name: string, options?: LockOptions): { read: Lock; write: Lock };
  semaphore(name: string, limit: number, options?: LockOptions & { permits?: number }): Lock;
  election(name: string, candidate: string, options?: LockOptions): Election;
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
export interface Lock {
  /** Waits indefinitely by default. Rejects with NotAcquiredError after a timeout. */
  acquire(options?: AcquireOptions): Promise<Grant>;
  /** Resolves to null instead of NotAcquiredError. The timeout defaults to 0. */
  tryAcquire(options?: AcquireOptions): Promise<Grant | null>;
  run<T>(work: (grant: Grant) => T, options?: AcquireOptions): Promise<Awaited<T>>;
  isLocked(): Promise<boolean>;
}
export interface Election extends Lock { campaign: Lock['acquire']; leader(): Promise<string | null> }
export interface Grant extends AsyncDisposable {
  /** The fencing token. Send it with every write. */
  readonly token: bigint;
  /** The fencing token of each name. */
  readonly tokens: Readonly<Record<string, bigint>>;
  /** Aborts when the grant ends. */
  readonly signal: AbortSignal;
  /** Reads the clock, and throws unless the lock is certainly still held. */
  check(): void;
  /** Moves the end of a maxHold to this long from now. */
  extend(maxHold: number): Promise<void>;
  /** Rejects if the lock was lost. False means that it continues in the background. */
  release(): Promise<boolean>;
}
export class LockManager {
  constructor(client: Client);
  acquireAll(locks: readonly (string | Lock)[], options?: AcquireOptions): Promise<Grant>;
  releaseAll(): Promise<void>;
  stats(): Record<'held' | 'waiting' | 'acquisitions' | 'timeouts' | 'failures' | 'releases' | 'lost', number>;
}

export class LockdError extends Error { readonly code: string }
export class ClosedError extends LockdError { readonly code: 'closed' }
export class DeadlockError extends LockdError { readonly code: 'deadlock' }
export class ForbiddenError extends LockdError { readonly code: 'forbidden' | 'unauthenticated' | 'tls' }
export class InvalidError extends LockdError { readonly code: 'invalid' }
export class LockLostError extends LockdError { readonly code: 'lost' }
export class NotAcquiredError extends LockdError { readonly code: 'timeout' | 'busy' }
export class NotHeldError extends LockdError { readonly code: 'not_held' }
export class UnavailableError extends LockdError { readonly code: 'unavailable' }
export class UnsupportedError extends LockdError { readonly code: 'unsupported' | 'level' }
