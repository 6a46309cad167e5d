// Which benchmarks the manual shows, with which arguments, and in which blocks of its pages.
import { headlines } from './headlines.mjs';
import * as layouts from './layouts.mjs';
import { table } from './markdown.mjs';

export const pages = ['docs/performance.md', 'README.md'];

/**
 * The arguments of each benchmark, and those that `--small` adds to override them.
 * @type {Record<string, [string, string]>}
 */
export const benchmarks = {
  compare: [
    '--against none --peers --workloads wholesale,transfers,list,add --rounds 12 --seconds 0.7 --warm-up 15',
    '--small --rounds 1 --warm-up 0',
  ],
  cost: ['--systems this,sqlite --runs 2', '--runs 1 --turns 2 --warm-up 0 --rows 2000'],
  reads: ['--workloads http,call --seconds 2', '--rounds 1 --seconds 0.5 --warm-up 0'],
  broadcast: [
    '--against none --peers nats --rounds 3 --seconds 3 --idle-seconds 2 --warm-up 15',
    '--subscribers 100 --rounds 1 --seconds 1 --idle-seconds 0.2 --warm-up 1',
  ],
  'real-time': ['--loads presence --seconds 3', '--cursors 3 --members 3 --rounds 1 --seconds 1'],
  pages: ['--idle-seconds 15', '--pages 100 --writers 2 --idle-seconds 1'],
  idle: ['--rows 100000 --settle 25', '--rows 100 --settle 0 --seconds 1'],
  'beside-etcd': ['--seconds 2 --warm-up 8 --levels 1,1000', '--rounds 1 --seconds 1 --warm-up 0'],
  failover: ['--hosts --faults kill|transfer|SIGTERM|primary(,.subscribed)?$', '--rounds 1'],
  secure: ['--seconds 2 --levels 1,1000', '--rounds 1 --seconds 1'],
  queries: ['--rows 2000000 --repeats 7', '--rows 20000 --repeats 1'],
  relations: ['--repeats 7', '--lines 20000 --repeats 1 --inserts 500'],
  search: ['--repeats 7', '--rows 20000 --repeats 1'],
  start: ['--rows 0,10000000', '--rows 0,10000 --rounds 1'],
  cache: ['--cache-mib 32 --rounds 3 --seconds 4', '--cache-mib 8 --times 1 --rounds 1 --seconds 1'],
  join: ['--mib 1024 --updates 100', '--mib 100'],
  tenants: [
    '--tenants 10000 --users 400 --calls 20000 --user-calls 6000',
    '--tenants 20 --users 4 --calls 100 --user-calls 50',
  ],
};

/**
 * For each block, its benchmark and the function that makes a table of that benchmark's result.
 * @type {Record<string, [string, (result: unknown) => string]>}
 */
const tables = {
  functions: ['compare', layouts.functions],
  transfers: ['compare', layouts.transfers],
  http: ['compare', layouts.http],
  cost: ['cost', layouts.cost],
  reads: ['reads', layouts.reads],
  broadcast: ['broadcast', layouts.broadcast],
  presence: ['real-time', layouts.presence],
  pages: ['pages', layouts.pages],
  idle: ['idle', layouts.idle],
  etcd: ['beside-etcd', layouts.etcd],
  failover: ['failover', layouts.failover],
  secure: ['secure', layouts.secure],
  queries: ['queries', layouts.queries],
  relations: ['relations', layouts.relations],
  search: ['search', layouts.search],
  start: ['start', layouts.start],
  cache: ['cache', layouts.cache],
  join: ['join', layouts.join],
  tenants: ['tenants', layouts.tenants],
};

export const blockNames = ['conditions', ...Object.keys(tables), 'commands', 'headlines'];

/** @type {(name: string, isSmall?: boolean) => string[]} */
export const commandOf = (name, isSmall = false) =>
  [name, ...benchmarks[name].slice(0, isSmall ? 2 : 1)].flatMap((words) => words.split(' '));

/** @type {(word: string) => string} */
const quoted = (word) => (/^[\w,.-]+$/.test(word) ? word : `'${word}'`);

/**
 * The Markdown of every block, by its name.
 * @type {(results: Record<string, unknown>, conditions: { commit: string, host: string, programs: string }) => Record<string, string>}
 */
export function blocksOf(results, { commit, host, programs }) {
  const commands = Object.keys(benchmarks).map((name) => `npm run bench -- ${commandOf(name).map(quoted).join(' ')}`);
  return {
    conditions: table(['Commit', 'Host', 'Programs'], [[`\`${commit}\``, host, programs]]),
    ...Object.fromEntries(Object.entries(tables).map(([block, [name, layout]]) => [block, layout(results[name])])),
    commands: ['```sh', ...commands, '```'].join('\n'),
    headlines: `${headlines(results)}\n\nMeasured at commit \`${commit}\`, on a host with ${host}.`,
  };
}
