import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

// The guard replaces globals, so it runs in a process of its own, from the build.
const guardUrl = new URL('../../../packages/node/dist/machine/purity-guard.js', import.meta.url).href;

test.each([
  ['a caught error', 'try { Date.now(); } catch {}', 'Date.now() is not deterministic'],
  ['an async helper that uses a timer', '(async () => setTimeout(() => {}))();', 'setTimeout() is not deterministic'],
  ['an async helper that throws', '(async () => { throw new Error("late"); })();', 'accepted'],
])('%s neither goes unnoticed nor ends the process', (_, code, verdict) => {
  const script = `
    import { guard, installPurityGuard } from ${JSON.stringify(guardUrl)};
    installPurityGuard();
    let warned = false;
    process.on('warning', () => { warned = true; });
    try { guard(() => { ${code} }); console.log('accepted'); } catch (error) { console.log(error.message); }
    setTimeout(() => console.log(guard(() => 'alive'), warned), 10);`;
  const output = execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script], {
    encoding: 'utf8',
  });
  expect(output).toContain(verdict);
  expect(output).toContain(`alive ${code.includes('async')}`);
});

const program = fileURLToPath(new URL('guarded-process.mjs', import.meta.url));
/** A Node that does not have `Temporal` yet may offer it behind this flag. */
const temporalFlags = 'Temporal' in globalThis ? [] : ['--harmony-temporal'];

test.each(['lasting', 'temporary'])('the %s guard allows or refuses each global and each export of crypto', (kind) => {
  const output = execFileSync(process.execPath, ['--no-warnings', ...temporalFlags, program, kind], {
    encoding: 'utf8',
  });
  expect(JSON.parse(output)).toEqual({
    unclassified: [],
    accepted: [],
    acceptedInOldOps: [],
    refusedInOldOps: [],
    changed: [],
  });
});
