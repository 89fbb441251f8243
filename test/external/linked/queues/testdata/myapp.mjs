// The work of the guide's BullMQ samples, and probes in BullMQ. The test gives the orders.

import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { NotAcquiredError } from 'lockd';

async function report(kind, fields) {
  const query = new URLSearchParams({ pid: process.pid, ...fields });
  const response = await fetch(`${process.env.TRIAL_URL}/${kind}?${query}`);
  return response.text();
}

async function work(stage, id, { signal, token }) {
  const order = await report('enter', { id, stage, token });
  try {
    await sleep(order === 'hang' ? 3_600_000 : 100, null, { signal });
    if (order !== 'ok') {
      throw new Error('the work has failed');
    }
  } catch (error) {
    await report('fail', { id, stage });
    throw error;
  }
  await report('leave', { id, stage });
}

export const render = (id, grant) => work('render', id, grant);
export const upload = (id, grant) => work('upload', id, grant);

const { add } = Queue.prototype;
Queue.prototype.add = async function (stage, data) {
  const order = await report('enqueue', { stage, ...data });
  if (order === 'fail') {
    throw new Error('the enqueue has failed');
  }
  if (order === 'twice') {
    await add.call(this, stage, data);
  }
  return add.call(this, stage, data);
};

const { callProcessJob } = Worker.prototype;
Worker.prototype.callProcessJob = async function (job, ...rest) {
  await report('deliver', { stage: job.name, attempt: job.attemptsMade + job.stalledCounter + 1, ...job.data });
  return callProcessJob.call(this, job, ...rest);
};

export async function produce(start) {
  for (;;) {
    const id = Number(await report('next'));
    const kind = await start(id).then(
      () => 'started',
      error => (error instanceof NotAcquiredError ? 'busy' : 'error'),
    );
    await report(kind, { id });
  }
}
