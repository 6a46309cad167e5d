import { err, ok, replicaId, type Result } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import { WebSocketServer } from 'ws';
import type { Upgrade } from '../network/websocket-upgrade.ts';
import { isEncrypted } from '../security/node-tls.ts';
import { forwarderOf, type PeerForwarding } from './peer-forwarding.ts';

/** Bytes of a question's JSON. */
const questionBytesMax = 4_194_304;
/** How long a peer may take to ask, and to read the answer. */
const exchangeMsMax = 60_000;

/** Validates a question, and returns its answer. A throw closes the connection. */
export type Answerer = (question: unknown, from: number) => unknown;

/**
 * Rare exchanges of JSON between connected replicas, outside the log. Each has a tunnel of its own, and needs no
 * quorum.
 */
export class PeerQuestions {
  private readonly forwarding: Pick<PeerForwarding, 'openQuestionLink'>;
  private readonly answerers = new Map<string, Answerer>();
  private readonly secretTopics = new Set<string>();
  private readonly server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload: questionBytesMax,
  });

  constructor(forwarding: Pick<PeerForwarding, 'openQuestionLink'>) {
    this.forwarding = forwarding;
  }

  serve(topic: string, answerer: Answerer): void {
    this.answerers.set(topic, answerer);
  }

  /**
   * Like `serve`, for a topic with secret content. It is exchanged only over TLS with a verified peer certificate,
   * whatever `tlsMode` is.
   */
  serveSecret(topic: string, answerer: Answerer): void {
    this.secretTopics.add(topic);
    this.serve(topic, answerer);
  }

  /** Never rejects. The caller validates the answer. */
  async ask(peer: number, topic: string, question: unknown, timeoutMs: number): Promise<Result<unknown, string>> {
    const link = this.forwarding.openQuestionLink(replicaId(peer), this.secretTopics.has(topic));
    if (!link.ok) return link;
    const { socket, raw } = link.value;
    let deadline: NodeJS.Timeout | undefined;
    try {
      const answer = await new Promise((resolve, reject) => {
        deadline = setTimeout(() => reject(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
        socket.once('open', () => socket.send(JSON.stringify({ topic, question })));
        socket.once('message', resolve).on('error', reject);
        socket.once('close', () => reject(new Error('the connection was closed')));
      });
      return ok(JSON.parse(String(answer)));
    } catch (error) {
      return err(error instanceof SyntaxError ? 'its answer is malformed' : errorMessage(error));
    } finally {
      clearTimeout(deadline);
      socket.terminate();
      raw.destroy();
    }
  }

  /** Takes over an upgrade that a peer has signed. */
  accept({ request, socket: raw, head }: Upgrade): void {
    this.server.handleUpgrade(request, raw, head, (socket) => {
      const end = (): void => socket.terminate();
      const deadline = setTimeout(end, exchangeMsMax).unref();
      const answer = async (data: Buffer): Promise<void> => {
        const { topic, question } = JSON.parse(data.toString());
        const answerer = this.answerers.get(topic);
        if (answerer === undefined || (this.secretTopics.has(topic) && !isEncrypted(raw))) end();
        else socket.send(JSON.stringify((await answerer(question, forwarderOf(request))) ?? null));
      };
      socket.on('error', end).once('close', () => clearTimeout(deadline));
      socket.once('message', (data: Buffer) => void answer(data).catch(end));
    });
  }
}
