// Compiled, not run: a CommonJS module uses the declarations.
import lockd = require('lockd');
import testing = require('lockd/testing');

const client: lockd.Client = new testing.FakeCluster().client();
const grant: Promise<lockd.Grant> = client.rwlock('a').read.acquire();
const resumption: lockd.Resumption = client.resume('ticket');
resumption.acquire().catch(error => error instanceof lockd.HoldEndedError);

export = grant;
