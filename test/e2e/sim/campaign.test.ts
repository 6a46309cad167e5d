import { it, vi } from 'vitest';
import { campaign } from './run-campaign.ts';

// Simulates clusters under all kinds of faults. For a long campaign, run `npx kimberlite sim --minutes 60`.
vi.setConfig({ testTimeout: 600_000 });

it('five fixed seeds pass', async () => {
  await campaign(1, 5);
});
