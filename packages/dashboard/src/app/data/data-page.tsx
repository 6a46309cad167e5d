import { escapeControls } from '@kimberlite/base';
import type { VNode } from 'preact';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { linkTo, type Place } from '../route.ts';
import type { Survey } from '../session/cluster-survey.ts';
import { type Scope, scopeOf } from '../session/token.ts';
import { Card } from '../widgets.tsx';
import { GrantedTables, Tenant, Tenants } from './catalogue.tsx';
import { Alert, Loaded, SourceContext, useLoad, useSource } from './loading.tsx';
import { RowView } from './row-view.tsx';
import { loadSchema } from './schema.ts';
import { ProjectionView, type TablePlace, TableView } from './table-view.tsx';
import { keyCondition } from './values.ts';

function Breadcrumbs({ place, scope }: { readonly place: Place; readonly scope: Scope }): VNode {
  const { tenantId, table, key, at } = place;
  const steps: (readonly [text: string, place: Place])[] = [];
  if (scope.tenantId === null) steps.push(['Tenants', {}]);
  if (tenantId !== undefined) steps.push([`Tenant ${tenantId}`, { tenantId }]);
  if (table !== undefined) steps.push([table, { tenantId, table, at }]);
  if (key !== undefined) steps.push([key.join(', '), place]);
  // Move the keyboard's focus to the top of the new content, because the link that led here is gone.
  const trail = useRef<HTMLElement>(null);
  useEffect(() => trail.current?.focus(), []);
  return (
    <nav class="trail" aria-label="Location" tabIndex={-1} ref={trail}>
      {steps.map(([text, to], index) => (
        <a class="brief" href={linkTo(to)} aria-current={index === steps.length - 1 ? 'page' : undefined}>
          {escapeControls(text)}
        </a>
      ))}
      <span class="quiet end">Read-only</span>
    </nav>
  );
}

function TableOrRow({ place, texts }: { readonly place: TablePlace; readonly texts: Place['key'] }): VNode {
  const loading = useLoad((reader, signal) => loadSchema(reader, place.tenantId, place.table, signal));
  return (
    <Loaded from={loading}>
      {(schema) => {
        if (schema.type === 'projection') return <ProjectionView place={place} schema={schema} />;
        if (texts === undefined) return <TableView place={place} schema={schema} />;
        const where = keyCondition(schema.key, texts);
        if (where.ok) return <RowView place={place} schema={schema} where={where.value} />;
        return <Alert text={where.error} />;
      }}
    </Loaded>
  );
}

function contentOf({ tenantId, table, key, at }: Place, { tables }: Scope): VNode {
  if (tenantId === undefined) return <Tenants mayList={tables === null} />;
  if (table !== undefined) return <TableOrRow place={{ tenantId, table, at }} texts={key} />;
  return tables === null ? <Tenant tenantId={tenantId} /> : <GrantedTables tenantId={tenantId} tables={tables} />;
}

interface Props {
  readonly survey: Survey;
  readonly token: string | null;
  readonly place: Place;
  readonly onRefused: (reason: string) => void;
}

/** The read-only browser for tenants, tables, rows and their history. */
export function DataPage({ survey, token, place: asked, onRefused }: Props): VNode {
  const source = useSource(survey, token, onRefused);
  const link = linkTo(asked);
  // Memoize the content. The cluster's status is polled each second, which would otherwise render every cell again.
  const browser = useMemo(() => {
    const scope = scopeOf(token);
    const place = { ...asked, tenantId: asked.tenantId ?? scope.tenantId ?? undefined };
    return (
      <div key={link} class="stack">
        <Breadcrumbs place={place} scope={scope} />
        {place.at !== undefined && (
          <p class="wait">
            As of position {place.at}. <a href={linkTo({ ...place, at: undefined })}>Show the present</a>
          </p>
        )}
        {contentOf(place, scope)}
      </div>
    );
  }, [link, token]);
  if (asked.problem !== undefined) return <Alert text={asked.problem} />;
  if (survey.cluster === null) return <p class="bad">No node answers this browser.</p>;
  if (survey.hasTables) return <SourceContext.Provider value={source}>{browser}</SourceContext.Provider>;
  return (
    <Card title="No tables">
      <p>This cluster runs a custom state machine, so it has no tenants or tables to browse.</p>
    </Card>
  );
}
