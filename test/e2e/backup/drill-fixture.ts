import { readdirSync } from 'node:fs';
import { startCli } from '../../support/cli.ts';
import { singleNode } from './fixture.ts';
import { storeWorkspace } from './store-fixture.ts';

/** A live node with some rows, and the means to back it up and drill its restore. */
export async function drillSetup(settings: Record<string, string> = {}) {
  const space = storeWorkspace({});
  const node = await singleNode(space, settings);
  await node.insert(3).then(node.checkpoint);
  await node.insert(3);
  const live = ['--endpoints', node.endpoint];
  const start = (...flags: string[]) =>
    startCli(['drill', 'restore', 'archive', ...live, ...flags], { cwd: space.path(), env: space.env });
  /** The report, with the exit code and the codes of the failed checks. */
  const drill = async (...flags: string[]) => {
    const command = start('--json', ...flags);
    const { code } = await command.ended;
    const report = JSON.parse(command.out);
    return { code, failed: report.checks?.flatMap((check) => check.code ?? []), ...report };
  };
  const backUp = (...flags: string[]) => space.json('backup', 'archive', ...live, ...flags);
  const copies = (): string[] => readdirSync(space.path('spool')).filter((name) => name.includes('restore-drill'));
  return { space, node, live, start, drill, backUp, copies };
}
