// Each way in which one of node-cron's executions can end, and what a real cluster then records.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import cron from 'node-cron';
import { Client } from 'lockd';
import { LockdCoordinator } from 'lockd/node-cron';

/** It outlasts a stall of the host. */
const PATIENCE = 120_000;
const quiet = { info() {}, warn() {}, error() {}, debug() {} };

/** It was an hour ago, so its window is open, and its task does not fire. */
const SLOT = new Date(Math.floor(Date.now() / 60_000 - 60) * 60_000);
const RECENT = { pattern: `${SLOT.getUTCMinutes()} ${SLOT.getUTCHours()} * * *`, timezone: 'UTC' };

async function get(path, name) {
  const url = `http://${process.env.LOCKD_ENDPOINTS}/v1/${path}/${encodeURIComponent(name)}`;
  return (await fetch(url)).json();
}

async function until(condition) {
  const signal = AbortSignal.timeout(PATIENCE);
  while (!(await condition())) {
    await sleep(20, undefined, { signal });
  }
}

function event(task, name) {
  return new Promise(resolve => task.once(name, resolve));
}

/** Returns the path of a background task. */
function background(t, body) {
  const path = resolve(`${t.name}.mjs`);
  writeFileSync(path, `export function task() { ${body}; }`);
  return path;
}

/** Creates a task with the test's name, which runs once after it is started. */
function create(t, work, { pattern = '* * * * * *', job = {}, ...options } = {}) {
  const client = new Client(undefined, { ttl: PATIENCE, timeout: PATIENCE });
  const coordinator = new LockdCoordinator(client, cron, { [t.name]: job });
  const task = cron.createTask(pattern, work, {
    name: t.name,
    distributed: true,
    runCoordinator: coordinator,
    maxExecutions: 1,
    noOverlap: true,
    startTimeout: PATIENCE,
    logger: quiet,
    ...options,
  });
  t.after(() => {
    task.forkProcess ? task.forkProcess.kill('SIGKILL') : task.destroy();
    return client.close();
  });
  return { client, coordinator, task };
}

/** Waits for the end of the job's first run, and checks it. A slow host can miss short windows. */
async function expectRun(t, result, output = /^$/) {
  let job;
  let run;
  await until(async () => {
    job = await get('jobs', t.name);
    run = job.runs?.findLast(({ output }) => !/window had ended|earlier replica/.test(output));
    return run && run.result !== 'running';
  });
  assert.equal(run.result, result);
  assert.match(run.output ?? '', output);
  return job;
}

test('a success: with its grant and its zone', async t => {
  const work = context => assert.deepEqual(coordinator.grant(context).slot, context.date);
  const { coordinator, task } = create(t, work, { timezone: 'Asia/Tokyo' });
  task.start();
  assert.equal((await expectRun(t, 'ok')).tz, 'Asia/Tokyo');
});

test('a rejection without a reason', async t => {
  create(t, () => Promise.reject()).task.start();
  await expectRun(t, 'failed', /undefined/);
});

test('a failure after a manual execution has succeeded', async t => {
  const { task } = create(t, async ({ execution }) => {
    if (execution.reason === 'scheduled') {
      await task.execute();
      throw new Error('no disk');
    }
  });
  task.start();
  await expectRun(t, 'failed', /no disk/);
});

test('a failure whose event a broken logger prevents', async t => {
  const logger = { ...quiet, error: assert.fail };
  create(t, assert.fail, { logger }).task.start();
  await expectRun(t, 'failed', /without a result/);
});

test('a shutdown during the run', async t => {
  const { client, task } = create(t, async () => {
    await event(task, 'task:stopped');
    assert.ok(await client.lock(t.name).isLocked());
  });
  task.start();
  await until(() => task.isBusy());
  await cron.shutdown(PATIENCE);
  await client.close();
  await expectRun(t, 'ok');
});

test('a stop during the random delay', async t => {
  t.mock.method(Math, 'random', () => 0.5);
  const { task } = create(t, assert.fail, { maxRandomDelay: 3_600_000 });
  task.start();
  await until(() => task.isBusy());
  task.stop();
  await expectRun(t, 'stopped');
});

test('another schedule than the pattern', async t => {
  const options = { pattern: '1-59 * * * * *', job: { schedule: '@every 1m' } };
  create(t, assert.fail, options).task.start();
  await expectRun(t, 'not_started', /correct the schedule/);
});

test('a stop while the tick waits', async t => {
  const { client, task } = create(t, assert.fail, { pattern: '*/3 * * * * *' });
  const blocker = await client.lock(t.name).acquire();
  task.start();
  await until(async () => (await get('locks', t.name)).waiters.length > 0);
  task.stop();
  await blocker.release();
  await client.lock(t.name).acquire();
  assert.equal(task.lastRun(), null);
});

test('a started task is declared before it fires, and needs both days', async t => {
  const { task } = create(t, assert.fail, { pattern: '0 0 1-7 * 1', timezone: 'utc' });
  task.start();
  let job;
  await until(async () => (job = await get('jobs', t.name)).schedule);
  assert.deepEqual([job.tz, new Date(job.next_slot)], ['UTC', task.getNextRun()]);
});

test('a pattern that is too long for a request', async t => {
  const minutes = Array.from({ length: 60 }, (_, minute) => minute);
  create(t, assert.fail, { pattern: `${minutes} 0 1 1 *` }).task.start();
  await until(async () => (await get('jobs', t.name)).state === 'misconfigured');
});

/** Leaves the recent slot due for a catch-up. */
function failRecentSlot(t, client) {
  const options = { schedule: RECENT.pattern, tz: RECENT.timezone };
  const job = client.job(t.name, options, () => assert.fail('an earlier replica'));
  return assert.rejects(job(), /earlier replica/);
}

test('catching up runs no slot from before the job', async t => {
  const { coordinator, task } = create(t, assert.fail, RECENT);
  task.start();
  await coordinator.catchUp(task);
  assert.equal((await get('jobs', t.name)).runs?.[0], undefined);
});

test('catching up runs a due slot once', async t => {
  const slots = [];
  const work = context => slots.push(coordinator.grant(context).slot);
  const { client, coordinator, task } = create(t, work, RECENT);
  await failRecentSlot(t, client);
  task.start();
  await coordinator.catchUp(task);
  await coordinator.catchUp(task);
  assert.deepEqual(slots, [SLOT]);
  await expectRun(t, 'ok');
});

test('catching up warns instead of running a stopped task', async t => {
  const { coordinator, task } = create(t, assert.fail, RECENT);
  const warn = t.mock.method(process, 'emitWarning', () => {});
  await coordinator.catchUp(task);
  assert.ok(warn.mock.calls.some(call => /needs a started/.test(call.arguments[0])));
});

for (const [name, body, ...expected] of [
  ['returns', 'return 1', 'ok'],
  ['throws', "throw new Error('no disk')", 'failed', /no disk/],
  ['exits with 0', 'process.exit(0)', 'failed', /exited/],
  ['is killed', "process.kill(process.pid, 'SIGKILL')", 'failed', /exited/],
]) {
  test(`a background task that ${name}`, async t => {
    await create(t, background(t, body)).task.start();
    await expectRun(t, ...expected);
  });

  test(`catching up with a background task that ${name}`, async t => {
    const { client, coordinator, task } = create(t, background(t, body), RECENT);
    await failRecentSlot(t, client);
    task.start();
    await coordinator.catchUp(task);
    await expectRun(t, ...expected);
  });
}

test('a background task that gives up its wait', async t => {
  const { client, task } = create(t, background(t, ''), { pattern: '*/10 * * * * *' });
  const blocker = await client.lock(t.name).acquire();
  await Promise.all([event(task, 'execution:skipped'), task.start()]);
  await blocker.release();
  await client.lock(t.name).acquire({ timeout: PATIENCE });
});
