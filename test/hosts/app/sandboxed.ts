import { execFileSync } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs';
import { cpus, networkInterfaces, totalmem, userInfo } from 'node:os';
import { Worker } from 'node:worker_threads';
import { defineAuth } from 'kimberlite/better-auth';
import { action, defineFunctions, mutation, z } from 'kimberlite/functions';

const auth = defineAuth({ emailAndPassword: { enabled: true } });
export const tables = auth.tables;

/** What applications do, followed by what the unit's sandbox must refuse. */
const attempts: Record<string, () => unknown> = {
  writeTemporary: () => writeFileSync('/tmp/from-action', 'text'),
  copy: () => copyFileSync('/tmp/from-action', '/tmp/copy'),
  lookUp: () => lookup('workstation'),
  describeHost: () => [cpus()[0].model, networkInterfaces(), totalmem(), userInfo()],
  thread: () => once(new Worker('', { eval: true }), 'exit'),
  program: () => execFileSync('date'),
  webAssembly: () => WebAssembly.instantiate(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0)),
  writeElsewhere: () => writeFileSync('/srv/from-action', ''),
  listHomes: () => readdirSync('/home'),
  seeOtherProcesses: () => readdirSync('/proc/1'),
};

export default defineFunctions(
  {
    ...auth.functions,
    refusals: action(z.object({}), async () => {
      const refusals: Record<string, string> = {};
      for (const [name, attempt] of Object.entries(attempts)) {
        try {
          await attempt();
        } catch (error) {
          refusals[name] = error.code ?? String(error);
        }
      }
      return refusals;
    }),
    startGreeting: mutation(z.object({}), ({ tx }) => void tx.start('logGreeting', {})),
    logGreeting: action(z.object({}), async () => console.log(`a greeting of ${process.env.GREETING?.length} letters`)),
  },
  { edition: '0.6' },
);
