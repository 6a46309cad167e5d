import type { Context } from '../../packages/cli/src/context.ts';
import type { buildProgram } from '../../packages/cli/src/program.ts';
import type { Build } from './build.ts';
import { clusterId } from './fixtures.ts';

// The names that operators and their scripts rely on, one per line.

type Command = Awaited<ReturnType<typeof buildProgram>>;

function describeCommand(command: Command, path: string): string[] {
  const required = command.registeredArguments.filter((argument) => argument.required).length;
  const mandatory = command.options.filter((option) => option.mandatory).map(({ long }) => ` ${long}`);
  return [
    // An argument that has become optional still accepts the released command line.
    ...Array.from(
      { length: command.registeredArguments.length - required + 1 },
      (_, optional) => `command ${path} requires ${required + optional} argument(s)${mandatory.join('')}`,
    ),
    ...command.registeredArguments.map(({ variadic }, i) => `argument ${path} ${i + 1}${variadic ? '...' : ''}`),
    ...command.options.flatMap((option) =>
      [option.short, option.long].flatMap((flag) =>
        flag ? `flag ${path} ${flag}${option.required ? ' VALUE' : ''}` : [],
      ),
    ),
  ];
}

const describeTree = (command: Command, path: string): string[] => [
  ...describeCommand(command, path),
  ...command.commands.flatMap((child) => describeTree(child, `${path} ${child.name()}`)),
];

/** CLI commands and flags, configuration keys and metric names. */
export async function listNames(build: Build): Promise<string[]> {
  // No command runs, so none uses its context.
  const programFor = (...argv: string[]) => build.load('cli/program').buildProgram({} as Context, argv);
  const root = await programFor();
  const lines = describeCommand(root, 'kimberlite');
  for (const name of root.commands.map((command) => command.name())) {
    const loaded = (await programFor(name)).commands.filter((command) => command.name() === name);
    lines.push(...loaded.flatMap((command) => describeTree(command, name)));
  }
  const { configKeys, variableOf } = build.load('node/index');
  lines.push(...configKeys.map(({ key, kind }) => `config ${key} ${kind} ${variableOf(key)}`));
  lines.push(...build.load('node/admin/metrics').metricNames.map((name) => `metric kimberlite_${name}`));
  return lines.sort();
}

const pages = ['/', '/replay', '/livez', '/readyz', '/startupz', '/status', '/metrics'];
/** A single node refuses each of these, so probing them changes nothing. */
const actions = [
  '/transfer',
  ...['add', 'promote', 'remove', 'replace', 'hand-over?to=1'].map((verb) => `/members/0/${verb}`),
];

/** The routes, status fields and gauges that a running single node serves. Counters appear only once they count. */
export async function listServed(adminUrl: string): Promise<string[]> {
  const lines: string[] = [];
  for (const path of [...pages, ...actions]) {
    const method = pages.includes(path) ? 'GET' : 'POST';
    const response = await fetch(`${adminUrl}${path}`, { method, headers: { 'x-kimberlite-action': clusterId } });
    const body = await response.text();
    lines.push(`route ${method} ${path} ${response.status} ${response.headers.get('content-type')?.split(';')[0]}`);
    if (path === '/status') lines.push(...Object.keys(JSON.parse(body)).map((field) => `status ${field}`));
    for (const [, name] of body.matchAll(/^# TYPE (kimberlite_\w+) gauge$/gm)) lines.push(`gauge ${name}`);
  }
  return lines.sort();
}
