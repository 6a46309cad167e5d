import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildTimeline, type PageSection, type Recorded, renderPage } from '@kimberlite/drill';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { temporaryDirectory } from '../../support/files.ts';

const browser = new Browser();
const directory = temporaryDirectory();
beforeAll(() => browser.start());
beforeEach(requireBrowser);
afterAll(async () => {
  await browser.stop();
  directory.remove();
});

/** Rounds of ten seconds, each with a fault after four that stalls writes for one. `text` fills every text field. */
function drilled(rounds: number, text: string): PageSection {
  const starts = Array.from({ length: rounds }, (_, round) => round * 10_000);
  const call = { client: 0, kind: 'write', key: 'r0', value: 1, outcome: 'ok' } as const;
  const everyMs = rounds > 10 ? 2000 : 20;
  const history: Recorded[] = Array.from({ length: (rounds * 10_000) / everyMs }, (_, index) => index * everyMs)
    .filter((at) => at % 10_000 < 4000 || at % 10_000 >= 5000)
    .map((at) => ({ ...call, invokedAt: at - 5, returnedAt: at }));
  history.push({ ...call, invokedAt: 0, returnedAt: 9, failedAt: 9, outcome: 'not-applied', code: text, error: text });
  const timeline = buildTimeline({
    history,
    spans: [{ from: 0, to: rounds * 10_000 }],
    views: starts.map((at, round) => ({ at: at + 5000, view: round + 2, primary: 1 })),
    changes: starts.flatMap((at) => [
      { at, replica: 0, state: 'primary', isRestart: false },
      { at: at + 4000, replica: 0, state: 'unreachable', isRestart: false },
    ]),
  });
  const fault = { kind: text, replicas: [0], evidence: text, writeGapMs: 1020 };
  const report = {
    ...{ scenario: text, verdict: 'fail' as const, problems: [text], linearizable: true, stateHash: 'ab' },
    ...{ acknowledged: history.length - 1, notApplied: 1, unknown: 0, lost: 0, duplicated: 0, diverged: 0 },
    ...{ probeReads: 0, kinds: [], writeGapMs: { p50: 1020, max: 1020 } },
    faults: starts.map((at) => ({ ...fault, startedAt: at + 4000, endedAt: at + 7000 })),
    objective: { maxGapMs: 500, longestGapMs: 1020, isMet: false },
  };
  return { type: 'ran', about: text, report, timeline };
}

async function show(name: string, sections: readonly PageSection[], command = 'true') {
  const file = join(directory.path, `${name}.html`);
  writeFileSync(file, renderPage({ settings: [['Command', command]], sections }));
  return { file, ...(await browser.open(file, 'main section')) };
}

test('draws the fault, the view change and the stall where they happened', async () => {
  const { page, complaints } = await show('plots', [drilled(1, 'kill')]);
  const plot = page.getByRole('img', { name: 'Throughput over time, from 0 to' });
  const drawn = await plot.evaluate((svg) => {
    const box = (selector: string) => svg.querySelector<SVGGraphicsElement>(selector)?.getBBox();
    const line = svg.querySelector<SVGGeometryElement>('.writes');
    const isZeroAt = (x: number) => line?.isPointInStroke(new DOMPoint(x, 100));
    return [box('.fault')?.x, box('.fault')?.width, box('.view')?.x, isZeroAt(45), isZeroAt(20)];
  });
  expect(drawn).toEqual([40, 30, 50, true, false]);
  expect(await page.getByRole('img', { name: 'Latency over time, from 5.0 ms to 5.0 ms' }).count()).toBe(1);
  expect(await page.getByRole('img', { name: 'Node 0: primary from 0.00 s, unreachable from 4.00 s' }).count()).toBe(1);
  expect(await page.getByRole('table', { name: 'Write gap per fault' }).innerText()).toMatch(
    /4.00 s\s+3.00 s\s+1,020 ms/,
  );
  expect(await page.getByRole('table', { name: 'Errors by outcome' }).innerText()).toMatch(
    /write not applied\s+kill\s+1/,
  );
  expect(await page.locator('.figures').innerText()).toMatch(/Objective of 500 ms\s+missed: 1,020 ms/);
  expect(await page.title()).toBe('FAIL: kill · Kimberlite drill');
  expect(complaints).toEqual([]);
});

test('keeps markup as text, and hides tokens', async () => {
  const text = `"'></title></svg><img src=x onerror=alert(1)><script>alert(1)</script>&lt;`;
  const sections = [drilled(1, text), { type: 'no-verdict', about: text, scenario: text, reason: text } as const];
  const { page, complaints } = await show('markup', sections, `${text} eyJhbGciOiJFZERTQSJ9.e30.c2ln`);
  expect(await page.locator('img, script, [onerror]').count()).toBe(0);
  expect(await page.locator('.problems li').allTextContents()).toEqual([text, text]);
  expect(await page.locator('.settings dd').textContent()).toBe(`${text} [token]`);
  expect(await page.locator('.faults span').getAttribute('title')).toContain(text);
  await page.getByRole('table', { name: 'Summary' }).getByRole('link').last().press('Enter');
  expect(await page.locator(':target .verdict').textContent()).toBe('NO VERDICT');
  expect(complaints).toEqual([]);
});

test('stays small for a day of faults, fits a phone and follows the colour scheme', async () => {
  const long = 'x'.repeat(200);
  const sections = [
    drilled(10_000, 'flapping-link'),
    { type: 'no-verdict', about: '', scenario: 'a', reason: long } as const,
  ];
  const { page, file } = await show('long', sections, long);
  expect(statSync(file).size).toBeLessThan(300_000);
  expect(await page.getByText('The 100 longest gaps of 10,000 faults are shown.').count()).toBe(1);
  const background = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  const light = await background();
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await background()).not.toBe(light);
  await page.setViewportSize({ width: 340, height: 700 });
  const rightmost = await page.evaluate(() =>
    Math.max(
      ...[...document.querySelectorAll('dd, .list td > span, svg, .problems')].map(
        (each) => each.getBoundingClientRect().right,
      ),
    ),
  );
  expect(rightmost).toBeLessThanOrEqual(340);
});
