import cron from 'node-cron';
import { Client } from 'lockd';
import { LockdCoordinator } from 'lockd/node-cron';
import { writeReport } from './reports.mjs';

cron.setRunCoordinator(new LockdCoordinator(new Client(), cron));
cron.schedule('0 3 * * *', writeReport, { name: 'report', distributed: true });
