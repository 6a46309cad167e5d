import { execFileSync } from 'node:child_process';
import type { ProcessCluster } from '@kimberlite/drill';
import type { Context } from '../../../packages/cli/src/context.ts';
import type { buildProgram } from '../../../packages/cli/src/program.ts';
import type { Build } from './build.ts';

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
    // So does one that has become a list.
    ...command.registeredArguments.flatMap(({ variadic }, i) =>
      (variadic ? ['', '...'] : ['']).map((suffix) => `argument ${path} ${i + 1}${suffix}`),
    ),
    // So does a flag whose value has become optional.
    ...command.options.flatMap((option) => {
      const values = option.optional ? ['', ' VALUE'] : [option.required ? ' VALUE' : ''];
      return [option.short, option.long].flatMap((flag) =>
        flag ? values.map((value) => `flag ${path} ${flag}${value}`) : [],
      );
    }),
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
  lines.push(...build.load('node/metrics/metrics').metricNames.map((name) => `metric kimberlite_${name}`));
  return lines.sort();
}

const documents = ['/overview', '/events', '/endpoints', '/diagnostics', '/credentials', '/tenants'];
const pages = ['/', '/replay', '/livez', '/readyz', '/startupz', '/status', '/metrics', ...documents];
/** Probing these on a single node changes neither its data nor its members. */
const actions = [
  '/transfer',
  ...['offer', 'checkpoint', 'log', 'report'].map((name) => `/backup/${name}`),
  ...['add', 'promote', 'remove', 'replace', 'hand-over?to=1'].map((verb) => `/members/0/${verb}`),
];
const query = { tenantId: 7, table: 'values', limit: 1 };
/** Requests to the client port that change no row. */
const calls = [
  ['/v1/query', query],
  ['/v1/query', { ...query, table: 'missing' }],
  ['/v1/exec', { type: 'Query', query }],
  ['/v1/exec', [{ type: 'Query', query }]],
  ['/v1/exec', { type: 'DeleteTenant', tenantId: 404 }],
  ['/v1/call/summary?tenantId=6', {}],
  ['/v1/call/transfer?tenantId=6', { from: 404, to: 404, amount: '1' }],
  ['/v1/call/missing?tenantId=6', {}],
] as const;

/** The paths of a document's fields, `depth` levels deep. A list counts as its first item. */
function fieldsOf(value: unknown, depth: number): string[] {
  if (Array.isArray(value)) return fieldsOf(value[0], depth);
  if (typeof value !== 'object' || value === null || depth === 0) return [];
  return Object.entries(value).flatMap(([name, field]) => [
    name,
    ...fieldsOf(field, depth - 1).map((path) => `${name}.${path}`),
  ]);
}

/** The routes, JSON fields and gauges that a running single node serves. Counters appear only once they count. */
export async function listServed(build: Build, node: ProcessCluster, clusterId: string): Promise<string[]> {
  const lines = new Set<string>();
  const addFields = (prefix: string, json: string, depth: number): void => {
    for (const field of fieldsOf(JSON.parse(json), depth)) lines.add(`${prefix} ${field}`);
  };
  const probe = async (port: number, path: string, request: RequestInit) => {
    const response = await fetch(`http://127.0.0.1:${port}${path}`, request);
    const type = response.headers.get('content-type')?.split(';')[0];
    lines.add(`route ${request.method} ${path} ${response.status} ${type}`);
    if (type !== 'application/octet-stream')
      return { body: await response.text(), isJson: type === 'application/json' };
    // The stream of the log stays open.
    await response.body?.cancel();
    return { body: '', isJson: false };
  };
  const { admin, client } = node.member(0);
  for (const path of [...pages, ...actions]) {
    const method = pages.includes(path) ? 'GET' : 'POST';
    const { body, isJson } = await probe(admin, path, { method, headers: { 'x-kimberlite-action': clusterId } });
    if (path === '/status') addFields('status', body, 2);
    if (isJson && (documents.includes(path) || path === '/backup/offer')) addFields(`field ${path}`, body, 1);
    for (const [, name] of body.matchAll(/^# TYPE (kimberlite_\w+) gauge$/gm)) lines.add(`gauge ${name}`);
  }
  for (const [path, document] of calls) {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(document) };
    const { body, isJson } = await probe(client, path, request);
    if (isJson) addFields(`field ${path}`, body, 2);
  }
  const status = [build.bin, 'status', '--json', ...node.flags];
  addFields('field kimberlite status', execFileSync(process.execPath, status, { encoding: 'utf8' }), 2);
  return [...lines].sort();
}
