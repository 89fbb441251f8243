// Runs the guide's service, and records its ticks and errors.
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ScheduleModule, SchedulerRegistry } from '@nestjs/schedule';
import { tick, tickFailed } from '../journal.cjs';
import { LockdModule } from './lockd.module.mjs';
import { ReportService } from './report.service.mjs';

@Module({ imports: [ScheduleModule.forRoot(), LockdModule], providers: [ReportService] })
class AppModule {}

const logger = { log: console.log, warn: console.warn, error: tickFailed };
const app = await NestFactory.createApplicationContext(AppModule, { logger });
app.enableShutdownHooks();
for (const job of app.get(SchedulerRegistry).getCronJobs().values()) {
  job.addCallback(tick);
}
