import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { freePort } from '../../../test/support/ports.ts';
import { startReceiver, webhookSecret } from '../../../test/support/webhook-receiver.ts';
import { loadConfig } from '../src/config/config.ts';
import { testMessage } from '../src/webhook/message.ts';
import { parseWebhookUrl, postMessage, readWebhookUrl } from '../src/webhook/receiver.ts';

const url = `https://hooks.example/${webhookSecret}`;

test('the file holds one URL, as any editor saves it, and no problem quotes it', async () => {
  const path = join(directoryForTest(), 'file');
  const read = (content) => (writeFileSync(path, content), readWebhookUrl(path));
  expect((await readWebhookUrl(path)).error).toContain('ENOENT');
  for (const content of [url, `\ufeff# ops\r\n ${url} \r\n\r\n`, Buffer.from(`\ufeff${url}\r\n`, 'utf16le')])
    expect((await read(content)).value.href).toBe(url);
  for (const content of ['', `${url}\n${url}`, url.slice(8), `${url} x`, url + 'x'.repeat(70_000)])
    expect((await read(content)).error).toBe('the file must hold one URL that starts with https:// or http://');

  writeFileSync(path, `webhookFile: ${url}`);
  const { error } = loadConfig({ file: path });
  expect(error).toContainEqual(expect.objectContaining({ key: 'webhookFile' }));
  expect(JSON.stringify(error)).not.toContain(webhookSecret);
});

test('any text is an HTTP URL or is refused', () => {
  const starts = fc.constantFrom('', 'http://', 'https://a/', 'file://');
  const holds = (start, rest) => /^https?:$/.test(parseWebhookUrl(start + rest)?.protocol ?? 'http:');
  fc.assert(fc.property(starts, fc.oneof(fc.string(), fc.string({ unit: 'binary' })), holds), {
    seed: 1,
    numRuns: 2000,
  });
});

test('only a 2xx counts as delivered', async () => {
  const receiver = await startReceiver();
  const post = (to) => postMessage(new URL(to), testMessage('c', 0), new AbortController().signal);
  expect(await post(receiver.url)).toBeNull();
  for (receiver.status of [307, 404, 500])
    expect(await post(receiver.url)).toBe(`the receiver answered with HTTP ${receiver.status}`);
  expect(await post(`http://127.0.0.1:${await freePort()}/`)).toBe('the receiver cannot be reached (ECONNREFUSED)');
});
