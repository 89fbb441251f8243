// Compiled, not run: the adapter's declarations fit node-cron's.
import cron from 'node-cron';
import { Client } from 'lockd';
import { LockdCoordinator } from 'lockd/node-cron';

const coordinator = new LockdCoordinator(new Client(), cron, { report: { lock: 'database' } });
cron.setRunCoordinator(coordinator);
const task = cron.schedule('0 3 * * *', context => coordinator.grant(context)?.check());
await coordinator.catchUp(task);
