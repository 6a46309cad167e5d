import fc from 'fast-check';

// Without a seed, fast-check draws one from the clock, and the same commit can pass once and fail the next time.
fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });
