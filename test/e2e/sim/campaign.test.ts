import { it, vi } from 'vitest';
import { campaign } from './run-campaign.ts';

// Whole clusters under all kinds of faults. Long campaigns are a command: `npx kimberlite sim --minutes 60`.
vi.setConfig({ testTimeout: 600_000 });

it('five fixed seeds pass', async () => {
  await campaign(1, 5);
});
