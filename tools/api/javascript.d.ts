// TypeDoc's entry point: the package's three modules, with the types that they only refer to. It
// fails if a public signature has a type that is missing here.
export * from '../../bin/_api/types/index.js';
export * from '../../bin/_api/types/node-cron.js';
export * from '../../bin/_api/types/testing.js';

export { AcquireOptions } from '../../bin/_api/types/acquire.js';
export { LockOptions } from '../../bin/_api/types/client.js';
export { DetachOptions } from '../../bin/_api/types/detach.js';
export { DiscardOptions } from '../../bin/_api/types/discard.js';
export { RecordedRun } from '../../bin/_api/types/fake/jobs.js';
export { Grant } from '../../bin/_api/types/grant.js';
export { JobFunction, JobOptions, ScheduledGrant } from '../../bin/_api/types/job.js';
export { Election, Holder, Lock, RWLock, Stored } from '../../bin/_api/types/lock.js';
export { CronContext, CronTask } from '../../bin/_api/types/node-cron-firing.js';
export { ResumeOptions, Resumption } from '../../bin/_api/types/resume.js';
export { ClientOptions, Report } from '../../bin/_api/types/settings.js';
