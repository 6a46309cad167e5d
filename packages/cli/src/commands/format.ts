import type { Command } from 'commander';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { configFrom, formatNode, type NodeFlags } from '../node-process.ts';
import { line } from '../terminal.ts';
import { withConfigFlags } from './start.ts';

export function addFormat(program: Command, context: Context): void {
  const command = withConfigFlags(withJson(program.command('format')))
    .summary('initialize a new data directory')
    .description(
      "Initialize a node's data directory before its first start. The directory must be new or empty.\n" +
        '`kimberlite start` refuses a directory that is missing, is in use, or belongs to another cluster or replica.',
    )
    .action(async (flags: NodeFlags & { json?: boolean }) => {
      const { config } = configFrom(context, flags);
      await formatNode(config);
      const { dataDir, clusterId, replica } = config;
      if (flags.json === true) printJson(context, { ok: true, dataDir, clusterId, replica });
      else line(context.terminal.out, `${dataDir} is ready for replica ${replica} of cluster ${clusterId}.`);
    });
  examples(command, [['prepare a node for its first start', 'kimberlite format --config node-0.yaml']]);
}
