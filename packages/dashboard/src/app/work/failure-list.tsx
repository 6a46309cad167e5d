import { escapeControls } from '@kimberlite/base';
import { errorMessage } from '@kimberlite/base/internal';
import type { Row } from '@kimberlite/client';
import type { VNode } from 'preact';
import { useContext, useState } from 'preact/hooks';
import { Alert, Paged, SourceContext } from '../data/loading.tsx';
import { FullValue } from '../data/value-view.tsx';
import { plural } from '../format.ts';
import { Card } from '../widgets.tsx';
import type { WorkKind } from './work-kinds.ts';

interface Props {
  readonly kind: WorkKind;
  readonly tenantId: number;
  readonly summary: string;
  readonly mayRetry: boolean;
  readonly recount: () => void;
}

interface Progress {
  readonly count: number;
  readonly isBusy: boolean;
  readonly problem?: string;
}

/** One tenant's failed timers or actions, a page at a time. */
export function FailureList({ kind, tenantId, summary, mayRetry, recount }: Props): VNode {
  const { noun } = kind;
  const source = useContext(SourceContext);
  const [progress, setProgress] = useState<Progress | null>(null);
  const [retries, setRetries] = useState(0);
  const isBusy = progress?.isBusy === true;
  const retry = async (name?: string): Promise<void> => {
    if (source === null || isBusy) return;
    if (name === undefined && !confirm(`Run all failed ${noun}s of tenant ${tenantId} again?`)) return;
    let count = 0;
    const onChanged = (more: number): void => setProgress({ count: (count += more), isBusy: true });
    onChanged(0);
    try {
      await kind.retry({ client: await source.reader.forRetries(), tenantId, onChanged }, name);
      setProgress({ count, isBusy: false });
    } catch (error) {
      setProgress({ count, isBusy: false, problem: errorMessage(error) });
    }
    setRetries(retries + 1);
    recount();
  };
  const entry = (row: Row): VNode => {
    const { name, handler, facts, error } = kind.describe(row);
    return (
      <li key={name}>
        <div>
          <b>{escapeControls(name)}</b>
          <p class="quiet">{`${escapeControls(handler)} · ${facts}`}</p>
        </div>
        <div>
          <div class="bad">
            <FullValue value={error} type="text" />
          </div>
          <FullValue value={row['input']} type="text" />
        </div>
        {mayRetry && (
          <button type="button" aria-label={`Retry ${name}`} aria-disabled={isBusy} onClick={() => retry(name)}>
            Retry
          </button>
        )}
      </li>
    );
  };
  return (
    <Card title={`Failed ${noun}s`} aside={summary}>
      {progress?.problem !== undefined ? (
        <Alert text={`The retry has stopped after ${progress.count} or more: ${progress.problem}`} />
      ) : (
        <p role="status">
          {progress && `Retried ${plural(progress.count, noun)}${isBusy ? ' so far. Keep this page open.' : '.'}`}
        </p>
      )}
      <Paged query={kind.query(tenantId)} empty={`No ${noun} has failed.`} revision={retries} onRefresh={recount}>
        {(rows) => (
          <>
            {mayRetry && (
              <button type="button" aria-disabled={isBusy} onClick={() => retry()}>{`Retry all ${noun}s`}</button>
            )}
            <ol class="entries failures" tabIndex={0}>
              {rows.map(entry)}
            </ol>
          </>
        )}
      </Paged>
    </Card>
  );
}
