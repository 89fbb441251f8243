import cron from 'node-cron';
import { Client } from 'lockd';
import { LockdCoordinator } from 'lockd/node-cron';
import { writeReport } from './reports.mjs';

const client = new Client();
const coordinator = new LockdCoordinator(client, cron);
cron.setRunCoordinator(coordinator);

function report(context) {
  const { slot, signal } = coordinator.grant(context);
  return writeReport(slot, signal);
}

const task = cron.schedule('0 3 * * *', report, { name: 'report', distributed: true });
coordinator.catchUp(task);

process.once('SIGTERM', async () => {
  await cron.shutdown();
  await client.close();
});
