import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createAuthority, dayMs, issueCertificate } from '@kimberlite/auth/certificates';
import { expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { checkConfig } from '../src/index.ts';
import { checkSecurityFiles } from '../src/security/node-security.ts';

test('a CA draws a warning half a year before it ends, which is earlier than a certificate does', async () => {
  const [directory, clusterId, startMs] = [directoryForTest(), 'a'.repeat(32), Date.now()];
  const authority = await createAuthority({ name: 'test', days: 3650 });
  const { cert, key } = await issueCertificate({ authority, cluster: clusterId, hosts: ['127.0.0.1'], days: 3649 });
  const files = Object.entries({ tlsCert: cert, tlsKey: key, tlsCa: authority.cert }).map(([name, text]) => {
    writeFileSync(join(directory, name), text);
    return [name, join(directory, name)];
  });
  const { value } = checkConfig({
    clusterId,
    replica: '0',
    replicas: ['127.0.0.1:1'],
    dataDir: directory,
    ...Object.fromEntries(files),
  });
  const fixesWith = (daysLeft: number): string[] => {
    vi.spyOn(Date, 'now').mockReturnValue(startMs + (3650 - daysLeft) * dayMs);
    return checkSecurityFiles(value.config).map(({ fix }) => fix);
  };
  expect([fixesWith(181), fixesWith(179)]).toEqual([[], [expect.stringContaining('rotate ca')]]);
});
