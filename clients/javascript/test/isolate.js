// Keeps the tests away from the developer's clusters, as test/kit/isolate does under go test.
import { fileURLToPath } from 'node:url';

for (const name of Object.keys(process.env)) {
  if (name.startsWith('LOCKD_')) {
    delete process.env[name];
  }
}
process.env.XDG_CONFIG_HOME = fileURLToPath(new URL('../../testdata/isolated', import.meta.url));
