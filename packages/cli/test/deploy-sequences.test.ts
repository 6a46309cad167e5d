import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { DeployFixture } from './deploy-fixture.ts';
import { type Draw, type ModelRelease, RandomReleases, valueOf } from './random-releases.ts';

// Deploys random changes of a schema, with failures, interruptions and rollbacks, and calls the release in force
// between any two commands. PROPERTY_SEED sets the first seed, and DEPLOY_SEEDS their number.

const fixture = new DeployFixture();
const firstSeed = Number(process.env['PROPERTY_SEED'] ?? 1);
const seeds = Array.from({ length: Number(process.env['DEPLOY_SEEDS'] ?? 16) }, (_, i) => firstSeed + i);

/** For each failure of a call, the announcements about its table that allow it. */
const excuses: readonly (readonly [RegExp, RegExp])[] = [
  [/./, /cannot find the column|expects \w+ in/],
  [/null|is required|needs a value/i, /cannot write null|relies on a default|cannot insert/],
  [/has null/, /cannot read rows that have null/],
  [/unique/i, /unique index/],
];

class Interrupted extends Error {}

class Sequence {
  readonly story: string[] = [];
  readonly unannounced: string[] = [];
  private readonly draw: Draw;
  /** The announcements about each release since it last came into force. */
  private readonly announced = new Map<unknown, string[]>();
  /** The cells that a call has given a value. */
  private readonly written = new Set<string>();
  private readonly earlier: ModelRelease[] = [];
  private lastId = 0;

  constructor(draw: Draw) {
    this.draw = draw;
  }

  async call(): Promise<void> {
    for (const [table, columns] of Object.entries((fixture.inForce as ModelRelease).model)) {
      const id = ++this.lastId;
      const given = columns.filter(({ nullable, hasDefault, rule }) =>
        hasDefault ? rule?.kind === 'unique' || this.draw(4) > 0 : !nullable || this.draw(4) > 0,
      );
      const row = Object.fromEntries(given.map((column) => [column.name, valueOf(column, id)]));
      const insert = await fixture.use(table, 'insert', { id, same: 1, ...row });
      if (insert.problem) this.failed(table, insert.problem);
      else for (const { mark } of given) this.written.add(`${id} ${mark}`);
      const { rows = [], problem } = await fixture.use(table, 'query', {});
      if (problem) this.failed(table, problem);
      for (const column of columns) {
        const wrong = rows.find(
          (each) =>
            this.written.has(`${each['id']} ${column.mark}`) &&
            each[column.name] !== valueOf(column, Number(each['id'])),
        );
        if (wrong) this.failed(table, `lost ${column.name} in ${JSON.stringify(wrong)}`);
      }
    }
  }

  /** Resolves with the command's error, if it has one. */
  async attempt(release: ModelRelease, { isRollback = false, interruptAt = Infinity }): Promise<Error | undefined> {
    const outgoing = fixture.inForce as ModelRelease;
    this.story.push(`${isRollback ? 'roll back to' : 'deploy'} ${release.number}`);
    if (release !== outgoing) this.announced.delete(release);
    let moments = 0;
    const report = (text: string): void => {
      this.story.push(`  ${text}`);
      if (!text.startsWith('warning') || moments > 0) return;
      const subject = text.includes('until the switch') ? outgoing : release;
      this.announced.set(subject, [...(this.announced.get(subject) ?? []), text]);
    };
    const between = async (): Promise<void> => {
      if (moments++ >= interruptAt) throw new Interrupted('interrupted');
      // A column becomes required only in a pause between inserts that lack it.
      if (this.draw(3) === 0) await this.call();
    };
    const error = await fixture
      .deploy(release, { isRollback, stopsAtConflict: false, report, between })
      .catch((thrown) => thrown);
    this.story.push(`  ${error ?? 'done'}`);
    if (fixture.inForce !== outgoing && !isRollback) this.earlier.push(outgoing);
    await this.call();
    return error;
  }

  async rollBack(): Promise<void> {
    const target = this.earlier.pop();
    if (target) expect(await this.attempt(target, { isRollback: true })).toBeUndefined();
  }

  private failed(table: string, problem: string): void {
    const texts = (this.announced.get(fixture.inForce) ?? []).filter((text) => new RegExp(` ${table}[._]`).test(text));
    if (excuses.some(([failure, excuse]) => failure.test(problem) && texts.some((text) => excuse.test(text)))) return;
    this.unannounced.push(problem);
    if (this.unannounced.length === 1) this.story.push(`  a call on ${table} fails: ${problem}`);
  }
}

test.each(seeds)('no call fails unless the command has announced it: seed %i', async (seed) => {
  let draws = 0;
  const draw: Draw = (bound) => createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt32BE() % bound;
  const releases = new RandomReleases(draw, seed % 3 > 0);
  const sequence = new Sequence(draw);
  const story = (): string => sequence.story.join('\n');
  await fixture.begin(releases.release());
  for (let i = 0; i < 2; i++) await sequence.call();
  for (let round = 0; round < 5; round++) {
    for (let left = 1 + draw(4); left > 0; left--) releases.change();
    const isRefused = (await fixture.plan(releases.release(), { stopsAtConflict: false })).obstacle !== undefined;
    if (draw(3) === 0) expect(await sequence.attempt(releases.release(draw(2) ? 'unique' : 'check'), {})).toBeDefined();
    const release = releases.release();
    while (draw(2) === 0) {
      await sequence.attempt(release, { interruptAt: draw(12) });
      if (draw(4) === 0) await sequence.rollBack();
    }
    const error = await sequence.attempt(release, {});
    while (draw(3) === 0) await sequence.rollBack();
    expect(sequence.unannounced.slice(0, 1), story()).toEqual([]);
    // Random changes can contradict each other or the rows. Nothing else may keep a repeated deploy from finishing.
    if (isRefused || /^(Unique|NotNull)/.test(String(Reflect.get(error ?? {}, 'code')))) return;
    expect(error, story()).toBeUndefined();
    const left = await fixture.db
      .tenant(fixture.tenantId)
      .migrate(release.tables, { dryRun: true, ...release.migration });
    expect(left, story()).toEqual({ changes: [], refused: [] });
  }
});
