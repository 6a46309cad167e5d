import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { startDev } from '../../support/dev.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

test('dev --secure prints working settings, and keeps its tokens and revocations across a restart', async () => {
  const { path: directory, remove } = temporaryDirectory();
  onTestFinished(remove);
  const basePort = await freeBasePort(1);
  let dev = await startDev(join(directory, 'dev'), basePort, ['--secure', '--nodes', '1', '--verbose']);
  onTestFinished(() => dev.stop());
  const env = Object.fromEntries(
    [...dev.process.out.matchAll(/export (\w+)='?([^'\n]+)/g)].map((match) => match.slice(1)),
  );
  const cli = async (words: string) =>
    JSON.parse((await cliInProcess([...words.split(' '), '--json'], { directory, env })).out);

  const holders = ['kept', 'file', 'id', 'subject'];
  const ids = new Map<string, string>();
  for (const holder of holders) {
    const { token, tokenId } = await cli(`token create --key dev/signing-key.pem --role read --subject ${holder}`);
    writeFileSync(join(directory, holder), `${token}\r\n`);
    ids.set(holder, tokenId);
  }
  for (const words of ['--file file', `--id ${ids.get('id')}`, '--subject subject']) {
    expect(await cli(`token revoke ${words}`), words).toMatchObject({ ok: true });
  }
  expect((await cli('token revoke --subject admin')).error.message).toContain('your own token');

  dev.process.child.kill('SIGHUP');
  await until('the node has reloaded', () => dev.process.err.includes('reload finished'));
  expect(dev.process.err).not.toContain('Stopping');

  await dev.stop();
  dev = await startDev(dev.directory, basePort);
  const codes = [];
  for (const file of ['dev/admin.token', ...holders]) {
    codes.push((await cli(`query {"tenantId":0,"table":"$tenants"} --token-file ${file}`)).error?.code);
  }
  expect(codes).toEqual([undefined, undefined, 'Unauthenticated', 'Unauthenticated', 'Unauthenticated']);
});
