import { expect, test } from 'vitest';
import { currentBuild } from '../release/build.ts';
import { releases } from '../release/releases.ts';
import { refusedPrograms } from './programs.ts';

/**
 * Programs that no declaration can serve together with those of a later release, which then stands. `docs/reference/versions.md`
 * lists them for users. Serve any other with `Omittable`, `Lenient` or a new name.
 */
const conflicts: readonly string[] = [
  // They handle every member of a union that has grown.
  ...['0.1.0', '0.2.0', '0.3.0'].flatMap((name) => [`${name} record ErrorCode`, `${name} switch ErrorCode`]),
  ...['record', 'switch'].flatMap((kind) => [
    `0.1.0 ${kind} ClientErrorCode`,
    `0.2.0 ${kind} Role`,
    `0.3.0 ${kind} MutationRole`,
    `0.3.0 ${kind} QueryRole`,
  ]),
  ...['CommandInput', 'SessionInput', 'WatchInput', 'WatchOutput'].map((name) => `0.1.0 read ${name}.type`),
  '0.2.0 read Caller.role',
  '0.3.0 read Functions[].kind',
  '0.3.0 read Functions[].role',
  ...['record Edition', 'switch Edition', 'read ModuleOptions.edition'].map((program) => `0.6.0 ${program}`),
  // They read an option that accepts more.
  '0.1.0 read QueryInput.groupBy',
  '0.2.0 read TableQueryInput.groupBy',
  '0.2.0 read TlsOptions.ca',
  '0.2.0 read TokenOptions.role',
  // They replace a method that accepts more.
  ...['Table.get', 'Table.query', 'Table.upsert', 'Tenant.table', 'TransactionBuilder.table'].map(
    (name) => `0.1.0 supply ${name}`,
  ),
  ...['BigintTenant.schedule', 'Table.query', 'Tenant.schedule'].map((name) => `0.2.0 supply ${name}`),
  // The added member `url` is a string, which `Omittable` cannot cover.
  '0.3.0 implement TestControls',
  // They need a member to be required, which the fakes of 0.3.0 and 0.5.0 omit.
  ...['a client', 'a table', "a context's transaction"].map((value) => `0.4.0 pass ${value} as another interface`),
  '0.4.0 map a client without distributing',
  "0.4.0 replace a handler's transaction",
  // From 0.5.0 the parameter may be another library's validator.
  '0.4.0 read the schema among the parameters',
];

test('programs that use, implement, extend or enumerate the types of a release still compile', async () => {
  const expected = Object.fromEntries(conflicts.map((name) => [name, expect.any(String)]));
  expect(await refusedPrograms(currentBuild, releases)).toEqual(expected);
});
