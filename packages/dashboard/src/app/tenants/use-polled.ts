import { useEffect, useState } from 'preact/hooks';
import { AdminClient } from '../session/admin-client.ts';

const periodMs = 5000;
/** The debounce delay of the search box. Each request makes the node go through all tenants. */
const typingMs = 150;

/** Polls the nodes, and starts again when `key` changes. The previous answer stays until the next has arrived. */
export function usePolled<T>(token: string | null, key: string, ask: (client: AdminClient) => Promise<T>): T | null {
  const [answer, setAnswer] = useState<T | null>(null);
  useEffect(() => {
    const client = new AdminClient(location.origin, token);
    let isStopped = false;
    const poll = async (): Promise<void> => {
      const next = isStopped || document.hidden ? null : await ask(client);
      if (isStopped) return;
      if (next !== null) setAnswer(next);
      setTimeout(poll, periodMs);
    };
    setTimeout(poll, typingMs);
    return () => {
      isStopped = true;
    };
  }, [token, key]);
  return answer;
}
