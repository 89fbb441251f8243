import { Module } from '@nestjs/common';
import { Client } from 'lockd';

@Module({ providers: [{ provide: Client, useFactory: () => new Client() }], exports: [Client] })
export class LockdModule {
  constructor(private readonly lockd: Client) {}

  onApplicationShutdown() {
    return this.lockd.close();
  }
}
