import { Test } from '@nestjs/testing';
import { Client } from 'lockd';
import { FakeCluster } from 'lockd/testing';
import { expect, test } from 'vitest';
import { ReportService } from './report.service.mjs';

test('two replicas write one report', async () => {
  const cluster = new FakeCluster();
  for (const client of [cluster.client(), cluster.client()]) {
    const replica = await Test.createTestingModule({
      providers: [ReportService, { provide: Client, useValue: client }],
    }).compile();
    await replica.get(ReportService).nightly();
  }
  expect(cluster.runs('report').map(run => run.result)).toEqual(['ok']);
  await cluster.close();
});
