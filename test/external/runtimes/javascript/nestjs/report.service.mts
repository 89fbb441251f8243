import { Injectable, Logger } from '@nestjs/common';
import { Cron } from '@nestjs/schedule';
import { Client } from 'lockd';
import { writeReport } from './reports.mjs';

const schedule = '0 3 * * *';

@Injectable()
export class ReportService {
  private readonly stopping = new AbortController();
  private readonly job;
  private idle: Promise<unknown> = Promise.resolve();

  constructor(lockd: Client) {
    const { signal } = this.stopping;
    this.job = lockd.job('report', { schedule, days: 'either', signal }, grant =>
      writeReport(grant.slot, AbortSignal.any([grant.signal, signal])),
    );
  }

  @Cron(schedule)
  nightly() {
    return this.track(this.job());
  }

  onApplicationBootstrap() {
    void this.track(this.job.catchUp());
  }

  onModuleDestroy() {
    this.stopping.abort();
    return this.idle;
  }

  /** Logs a tick's error, and makes a shutdown wait for the tick. */
  private track(tick: Promise<unknown>) {
    const ended = tick.catch(error => {
      if (!this.stopping.signal.aborted) Logger.error(error);
    });
    this.idle = this.idle.then(() => ended);
    return ended;
  }
}
