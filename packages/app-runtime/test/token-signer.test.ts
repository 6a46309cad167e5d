import { createPublicKey } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import { TokenVerifier } from '@kimberlite/auth/verifier';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { TokenSigner } from '../src/actions/token-signer.ts';

test.each([undefined, 'shop'])(
  "a user's token holds in other clusters with its key and the audience %s",
  async (authAudience) => {
    const { privateKey } = generateSigningKey();
    const authSigningKey = join(directoryForTest(), 'key.pem');
    writeFileSync(authSigningKey, privateKey);
    const config = { clusterId: 'a'.repeat(32), authKeys: 'keys.pem', authSigningKey, authAudience };
    const token = await new TokenSigner({ config, problemOf: async () => null }).sign(7, { subject: 'ann' });
    const verify = (audience) =>
      new TokenVerifier({ cluster: 'b'.repeat(32), audience, keys: () => [createPublicKey(privateKey)] }).verify(token);
    expect([await verify(authAudience), await verify('staging')]).toMatchObject([{ ok: true }, { ok: false }]);
  },
);

test.each([0, 86_400_000, -86_400_000])(
  "a token is from a later millisecond than the run's last write, with log time %i ms ahead",
  async (aheadMs) => {
    const signer = new TokenSigner({ config: {}, problemOf: async () => null });
    for (let i = 0; i < 100; i++) {
      const writtenAtMs = Date.now();
      const token = await signer.sign(7, { subject: 'ann' }, (writtenAtMs + aheadMs) * 1000);
      expect(readUnverifiedToken(token).issuedAtMs).toBeGreaterThan(writtenAtMs);
    }
  },
);
