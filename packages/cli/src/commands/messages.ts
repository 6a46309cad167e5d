import type { Message } from '@kimberlite/client';
import { withClient } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, endpointsOf, examples, wholeNumber, withCluster } from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { submitOne, type TenantFlags, tenantOf, withTenant } from '../tenant-command.ts';
import { follow } from './watch.ts';

interface Flags extends TenantFlags {
  readonly from?: number;
  readonly inbox?: boolean;
}

const messageHelp = 'use this JSON value, or - for stdin; text needs its own double quotes';

export function addPublish(program: Command, context: Context): void {
  const command = withTenant(withCluster(program.command('publish')))
    .summary('publish a message to a topic')
    .description("Publish a message to a topic. It is kept as long as the tenant's history.")
    .argument('<topic>', 'publish to this topic')
    .argument('<json>', messageHelp)
    .action(async (topic: string, json: string, flags: Flags) =>
      submitOne(context, flags, { type: 'Publish', topic, message: await readArgument(context, json) }),
    );
  examples(command, [['publish an object', `kimberlite publish ward:2 '{"admitted":"Ada"}'`]]);
}

export function addSend(program: Command, context: Context): void {
  const command = withTenant(withCluster(program.command('send')))
    .summary("send a message to a client's inbox")
    .description('Send a direct message to an inbox. Success means that it has committed, not that it was read.')
    .argument('<inbox>', 'send to this inbox')
    .argument('<json>', messageHelp)
    .action(async (inbox: string, json: string, flags: Flags) =>
      submitOne(context, flags, { type: 'Send', inbox, message: await readArgument(context, json) }),
    );
  examples(command, [['send text', `kimberlite send ada '"your results are ready"'`]]);
}

export function addSubscribe(program: Command, context: Context): void {
  const command = withTenant(withCluster(program.command('subscribe'), 'one line of JSON per message'))
    .summary('print the messages of a topic or an inbox')
    .description(
      'Print one line per message until Ctrl-C. Each message appears exactly once, including across failovers.\n' +
        'With --json, each line is { message, position, timestamp }.',
    )
    .argument('<name>', 'read this topic')
    .option('--inbox', 'read the inbox of that name instead')
    .option(
      '--from <position>',
      'start after this position; 0 prints all messages if they are still retained (default: now)',
      wholeNumber('--from', 0, Number.MAX_SAFE_INTEGER),
    )
    .action((name: string, flags: Flags) => {
      const { terminal } = context;
      const options = flags.from === undefined ? {} : { from: flags.from };
      const text = ({ message, position, timestamp }: Message): string =>
        `${terminal.colors.dim(`${position} ${new Date(timestamp / 1000).toISOString()}`)} ${JSON.stringify(message)}`;
      const endpoints = endpointsOf(context, flags);
      return withClient(endpoints, (client) => {
        const tenant = client.tenant(tenantOf(flags, endpoints));
        const messages = flags.inbox === true ? tenant.inbox(name, options) : tenant.subscribe(name, options);
        return follow(terminal, messages, flags.json === true ? (message) => JSON.stringify(message) : text);
      });
    });
  examples(command, [
    ['print new messages', 'kimberlite subscribe ward:2'],
    ['print all direct messages, if none has been trimmed', 'kimberlite subscribe ada --inbox --from 0'],
  ]);
}
