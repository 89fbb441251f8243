export class LockdError extends Error {
  name = this.constructor.name;
  constructor(message, code = new.target.codes?.[0]) { super(message); this.code = code; }
}
export class ClosedError extends LockdError { static codes = ['closed']; }
export class DeadlockError extends LockdError { static codes = ['deadlock']; }
export class ForbiddenError extends LockdError { static codes = ['forbidden', 'unauthenticated', 'tls']; }
export class InvalidError extends LockdError { static codes = ['invalid', 'wrong_cluster']; }
export class LockLostError extends LockdError { static codes = ['lost']; }
export class NotAcquiredError extends LockdError { static codes = ['timeout', 'busy']; }
export class NotHeldError extends LockdError { static codes = ['not_held']; }
export class UnavailableError extends LockdError { static codes = ['unavailable']; }
export class UnsupportedError extends LockdError { static codes = ['unsupported', 'level']; }
