import { expect, test } from 'vitest';
import { patchTexts } from '../../../sim/canaries/patched-copy.ts';
import { featureBugs } from './feature-bugs.ts';
import * as bugs from './patched-copy.ts';

// Some of these bugs are injected only by long tests, which would be late to notice that the code has changed.
test.for(Object.entries({ featureBugs, ...bugs }).filter(([, value]) => Array.isArray(value)))(
  'the patches of %s apply to the build',
  ([, patches]) => {
    expect(patchTexts(patches).size).toBeGreaterThan(0);
  },
);
