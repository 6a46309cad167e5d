import { unreachable } from '@kimberlite/base';
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { ClusterPage } from '../cluster/cluster-page.tsx';
import { DataPage } from '../data/data-page.tsx';
import { formatTime } from '../format.ts';
import { LogsPage } from '../logs/logs-page.tsx';
import { ReleasesPage } from '../releases/releases-page.tsx';
import { placeOf, tenantOf, useFragment } from '../route.ts';
import type { Survey } from '../session/cluster-survey.ts';
import { Login } from '../session/login.tsx';
import { loadToken, type Scope, scopeOf, seesCluster, storeToken } from '../session/token.ts';
import { type Observed, useSurvey } from '../session/use-survey.ts';
import { TenantsPage } from '../tenants/tenants-page.tsx';
import { Card } from '../widgets.tsx';
import { WorkPage } from '../work/work-page.tsx';

type Access =
  | { readonly type: 'open'; readonly token: string | null }
  | { readonly type: 'login'; readonly refusal: string | null };

/** Shows the login or the session. Leaving a session discards everything that its token was shown. */
export function App(): VNode {
  const [access, setAccess] = useState<Access>(() => ({ type: 'open', token: loadToken() }));
  const open = (token: string | null): void => {
    storeToken(token);
    setAccess({ type: 'open', token });
  };
  if (access.type === 'login') {
    return (
      <Frame>
        <Login refusal={access.refusal} onToken={open} />
      </Frame>
    );
  }
  const { token } = access;
  const onRefused = (reason: string): void => {
    storeToken(null);
    setAccess({ type: 'login', refusal: token === null ? null : reason.replace(/\.$/, '') });
  };
  const onSignOut = (): void => {
    // Clear the URL's fragment, which may hold a row's key.
    history.replaceState(null, '', location.pathname);
    open(null);
  };
  return <Session key={token ?? ''} token={token} onRefused={onRefused} onSignOut={onSignOut} />;
}

interface SessionProps {
  readonly token: string | null;
  readonly onRefused: (reason: string) => void;
  readonly onSignOut: () => void;
}

type Page = 'Cluster' | 'Tenants' | 'Data' | 'Work' | 'Releases' | 'Logs';

const fragmentOf = (page: Page): string => `#${page.toLowerCase()}`;

/** The pages that this token may see. The first is the default. */
function pagesFor(scope: Scope, hasTables: boolean): readonly [Page, ...Page[]] {
  if (!seesCluster(scope)) return hasTables && scope.tables === null ? ['Data', 'Work'] : ['Data'];
  return hasTables ? ['Cluster', 'Tenants', 'Data', 'Work', 'Releases', 'Logs'] : ['Cluster', 'Data'];
}

const NeedsDeployRight = ({ page }: { readonly page: Page }): VNode => (
  <Card title={page}>
    <p>
      This page needs a token with the right to deploy. Get one from <code>kimberlite dashboard</code>.
    </p>
  </Card>
);

function contentOf(page: Page, fragment: string, observed: Observed, { token, onRefused }: SessionProps): VNode {
  const shared = { survey: observed.survey, token };
  const { cluster } = observed.survey;
  const { mayDeploy } = scopeOf(token);
  switch (page) {
    case 'Cluster':
      return <ClusterPage {...observed} />;
    case 'Tenants':
      return <TenantsPage {...shared} />;
    case 'Data':
      return <DataPage key={cluster} place={placeOf(fragment) ?? {}} onRefused={onRefused} {...shared} />;
    case 'Work':
      return <WorkPage key={cluster} tenantId={tenantOf(fragment)} onRefused={onRefused} {...shared} />;
    case 'Releases':
      return mayDeploy ? <ReleasesPage key={cluster} {...shared} /> : <NeedsDeployRight page={page} />;
    case 'Logs':
      return mayDeploy ? <LogsPage key={cluster} {...shared} /> : <NeedsDeployRight page={page} />;
    default:
      return unreachable(page);
  }
}

function Session(props: SessionProps): VNode {
  const { token, onRefused, onSignOut } = props;
  const observed = useSurvey(token, onRefused);
  const fragment = useFragment();
  const pages = pagesFor(scopeOf(token), observed?.survey.hasTables !== false);
  const page = pages.find((each) => fragment.startsWith(fragmentOf(each))) ?? pages[0];
  const controls = (
    <>
      <nav aria-label="Pages">
        {pages.map((each) => (
          <a key={each} href={fragmentOf(each)} aria-current={each === page ? 'page' : undefined}>
            {each}
          </a>
        ))}
      </nav>
      {observed !== null && (page === 'Cluster' || page === 'Tenants') && <Seen survey={observed.survey} />}
      {token !== null && (
        <button id="sign-out" type="button" onClick={onSignOut}>
          Sign out
        </button>
      )}
    </>
  );
  return (
    <Frame controls={controls}>
      {observed === null ? 'Loading status…' : contentOf(page, fragment, observed, props)}
    </Frame>
  );
}

const Seen = ({ survey: { timeMs, source } }: { readonly survey: Survey }): VNode => (
  <p id="seen" class="quiet">
    {`As of ${formatTime(timeMs)}${source === null ? '' : `, via replica ${source.endpoints.replica}`}`}
  </p>
);

interface FrameProps {
  readonly controls?: ComponentChildren;
  readonly children: ComponentChildren;
}

const Frame = ({ controls, children }: FrameProps): VNode => (
  <>
    <header class="top">
      <h1>Kimberlite</h1>
      {controls}
    </header>
    <main class="page">{children}</main>
    <footer class="page-end quiet">
      <a href="/status">status</a> <a href="/metrics">metrics</a> <a href="/readyz">readyz</a>{' '}
      <a href="/replay">replay a log</a>
    </footer>
  </>
);
