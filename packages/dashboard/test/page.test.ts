import { createContext, Script } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { dashboardPage } from '../src/page.ts';
import { script } from '../src/script.ts';

interface Row {
  readonly replica: number;
  readonly role: string;
  readonly status: string;
  readonly view: number;
  readonly primary?: number;
  readonly health?: object;
  readonly stateHash: string;
  readonly stateHashOp: number;
}

const row = (replica: number, changes: Partial<Row> = {}): Row => ({
  replica,
  role: replica === 0 ? 'primary' : 'backup',
  status: 'normal',
  view: 3,
  stateHash: 'aa',
  stateHashOp: 64,
  ...changes,
});

/** The page's own functions, run outside a browser; the loop finds the page hidden and does nothing. */
function summary(rows: readonly (Row | null)[]): readonly string[] {
  const context = createContext({ document: { hidden: true }, location: { origin: '' }, setTimeout: () => 0, rows });
  new Script(script).runInContext(context);
  return new Script('summarize(rows, rows.length)').runInContext(context) as readonly string[];
}

describe('the page', () => {
  it('is complete in itself', () => {
    expect(dashboardPage).not.toMatch(/(src|href)="(https?:)?\/\//);
    expect(dashboardPage).toContain('lang="en"');
    expect(dashboardPage).toContain('name="viewport"');
    expect(dashboardPage).toContain('scope="col"');
  });

  it('never makes markup of what a node says', () => {
    expect(script).not.toMatch(/innerHTML|insertAdjacentHTML|document\.write|\beval\b/);
  });
});

describe('its summary', () => {
  it.each<[string, readonly (Row | null)[], string, RegExp]>([
    [
      'all well',
      [row(0), row(1), row(2)],
      'good',
      /Replica 0 is primary in view 3; 3 of 3 are normal, one more node can fail/,
    ],
    ['one gone', [row(0), row(1), null], 'wait', /2 of 3 are normal, writes will stop if another node fails/],
    ['two gone', [row(0), null, null], 'wait', /1 of 3 are normal, less than a majority: writes wait, unless/],
    [
      'an isolated primary',
      [row(0, { health: { hasQuorum: false, writes: { problem: 'it is alone', canLose: 0 } } }), row(1), row(2)],
      'bad',
      /^Writes cannot commit: it is alone/,
    ],
    [
      'a broken link between backups',
      [row(0, { health: { writes: { problem: null, canLose: 0 } } }), row(1), row(2)],
      'wait',
      /writes will stop if another node fails/,
    ],
    ['a lagging backup', [row(0), row(1), row(2, { health: { isCaughtUp: false } })], 'wait', /2 of 3 are normal/],
    ['five', [row(0), row(1), row(2), row(3), row(4)], 'good', /2 more nodes can fail/],
    ['no primary', [row(0, { status: 'view-change' }), row(1), row(2)], 'bad', /No primary/],
    [
      'a primary that this browser cannot reach',
      [null, row(1, { primary: 0 }), row(2, { primary: 0 })],
      'wait',
      /Replica 0 should be primary in view 3, but does not answer this browser: it is down, or/,
    ],
    [
      'one backup left, which waits for its primary',
      [null, row(1, { primary: 0 }), null],
      'wait',
      /does not answer this browser; 1 of 3 are normal, less than a majority: writes wait, unless/,
    ],
    ['a primary that gave up', [row(0, { status: 'view-change' }), row(1, { primary: 0 }), null], 'bad', /No primary/],
    [
      'an old primary that does not know yet',
      [row(0), row(1, { role: 'primary', view: 4 }), row(2, { view: 4 })],
      'good',
      /Replica 1 is primary in view 4/,
    ],
    ['a fork', [row(0), row(1, { stateHash: 'bb' }), row(2)], 'bad', /State hashes differ at op 64/],
    [
      'one that differs and has stepped aside',
      [row(0), row(1, { stateHash: 'bb', status: 'quarantined' }), row(2)],
      'wait',
      /2 of 3 are normal, writes will stop if another node fails/,
    ],
    ['another op is no fork', [row(0), row(1, { stateHash: 'bb', stateHashOp: 128 }), row(2)], 'good', /3 of 3/],
  ])('%s', (_, rows, kind, text) => {
    const [shown, sentence] = summary(rows);
    expect([shown, sentence]).toEqual([kind, expect.stringMatching(text)]);
  });
});
