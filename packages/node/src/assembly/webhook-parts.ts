import { type AdminRoute, replyJson } from '../admin/admin-route.ts';
import { SavedFile } from '../platform/saved-file.ts';
import { NodeWebhook, webhookTestPath } from '../webhook/node-webhook.ts';
import { postMessage, readWebhookUrl } from '../webhook/receiver.ts';
import type { NodeAssembly } from './node-assembly.ts';

export const webhookTestRoute = ({ webhook }: NodeAssembly): AdminRoute => ({
  path: webhookTestPath,
  method: 'POST',
  role: 'admin',
  serve: async (_, response) => {
    const answer = await webhook.test();
    replyJson(response, answer.ok ? 200 : 409, answer);
  },
});

export function createWebhook(node: NodeAssembly, inMemory: boolean): NodeWebhook {
  const { logger, peers } = node;
  const directory = inMemory ? null : node.directory.path;
  return new NodeWebhook({
    settings: () => node.settings.current,
    row: () => node.host.statusRow(),
    peerProblems: () => peers.problems(),
    questions: peers.questions,
    openFile: (contents) =>
      new SavedFile({ directory, name: 'webhook.json', what: 'the sent warnings', contents, logger }),
    readUrl: readWebhookUrl,
    post: postMessage,
    logger,
  });
}
