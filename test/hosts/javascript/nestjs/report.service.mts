import { Injectable } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { Client } from 'lockd';
import { writeReport } from './reports.mjs';

const lockd = new Client();

@Injectable()
export class ReportService {
  @Cron('0 3 * * *')
  async nightly() {
    const job = lockd.job('report', { schedule: '0 3 * * *' }, grant => writeReport(grant.slot));
    await job();
  }
}
