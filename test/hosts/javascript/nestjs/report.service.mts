import { Injectable, Logger } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { Client } from 'lockd';
import { writeReport } from './reports.mjs';

const lockd = new Client();
const options = { schedule: '0 3 * * *', days: 'either' } as const;

@Injectable()
export class ReportService {
  private job = lockd.job('report', options, grant => writeReport(grant.slot, grant.signal));

  @Cron(options.schedule)
  async nightly() {
    await this.job();
  }

  onApplicationBootstrap() {
    this.job.catchUp().catch(error => Logger.error(error));
  }

  onApplicationShutdown() {
    return lockd.close();
  }
}
