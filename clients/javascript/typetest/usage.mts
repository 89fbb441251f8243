// Compiled, not run: an ES module uses the declarations, without the types of Node.js.
import { Client, ConflictError, HoldEndedError, InvalidError, LockLostError } from 'lockd';
import type { Report, Grant, Holder, JobFunction, Lock, Resumption, Stored } from 'lockd';
import type { DiscardOptions } from 'lockd';
import { FakeCluster } from 'lockd/testing';

const waits: number[] = [];
const client: Client = new FakeCluster().client({
  onReport: (report: Report) => waits.push(report.wait),
});
const lock: Lock = client.election('a', 'ann', { minHold: 1000 });

export const token: bigint = await lock.run(async (grant: Grant) => grant.token);
export const stored: Stored | null = await lock.load();
export const holders: Holder[] = await lock.holders();
export const several: Lock = client.all(['a', client.rwlock('b').read], { why: 'a transfer' });
export const conflict: InvalidError = new ConflictError('in use as a semaphore');

const report = client.job(
  'report',
  { schedule: '0 3 * * *' },
  async (_grant, pages: number) => pages,
);
export const named: JobFunction<[number], number> = report;
export const forced: number = await report.force(3);
export const caughtUp: number | undefined = await report.catchUp(3);
// @ts-expect-error: the result is undefined if the job is not due.
export const ticked: number = await report(3);
setInterval(
  client.job('sync', { schedule: '@every 1m' }, grant => grant.slot.getTime()),
  10_000,
);
// @ts-expect-error: a job without a schedule has no slot.
client.job('import', {}, grant => grant.slot.getTime());
// @ts-expect-error: there is no such option.
client.job('import', { schedule: '@daily', every: 5 }, () => {});
// @ts-expect-error: there is no such rule.
client.job('import', { schedule: '@daily', days: 'any' }, () => {});
export const perTenant: JobFunction<[string], Date> = client.job(
  (tenant: string) => `report/${tenant}`,
  { schedule: '0 3 1 * 1', days: 'both', attempts: 1 },
  (grant, _tenant) => grant.slot,
);
export const withMore: JobFunction<[string, number], number> = client.job(
  tenant => `report/${tenant}`,
  { schedule: '@daily', lock: tenant => `tenant/${tenant}` },
  (_grant, _tenant: string, pages: number) => pages,
);

try {
  await using grant = await lock.acquire({ timeout: 5000 });
  await fetch('http://storage', { signal: grant.signal });
  // @ts-expect-error: a token cannot be changed.
  grant.token = 1n;
} catch (error) {
  console.log(error instanceof LockLostError && error.code);
}

export const isConfirmed: boolean = await (await lock.acquire()).release();

const ticket: string = await client.lock('a').run(grant => grant.detach({ maxHold: 600_000 }));
const resumption: Resumption = client.resume(ticket);
export const resumed: bigint = await resumption.run(grant => grant.token);
export const hasEnded = (error: unknown) => error instanceof HoldEndedError && error.code;
export const jobId: number = await several.run(grant =>
  grant.handOff(async (next: string) => next.length, { maxHold: 600_000, timeout: 5000 }),
);
export const tokenOfB: bigint = await client
  .resume(ticket, { maxHold: 60_000 })
  .run(grant => grant.tokens.b);
const patient: DiscardOptions = { timeout: 30_000, signal: AbortSignal.timeout(60_000) };
export const discarded: void = await client.discard(ticket, patient);
// @ts-expect-error: a handoff needs a max hold.
await several.run(grant => grant.handOff(() => {}));
// @ts-expect-error: a resumed grant has no min hold.
client.resume(ticket, { minHold: 1000 });
// @ts-expect-error: a detach needs a max hold.
await (await resumption.acquire()).detach({ timeout: 5000 });
// @ts-expect-error: a resume never waits.
await resumption.acquire({ timeout: 5000 });

// @ts-expect-error: the result can be null.
(await lock.tryAcquire()).check();
// @ts-expect-error: there is no such option.
client.lock('a', { ttl: 5000 });
