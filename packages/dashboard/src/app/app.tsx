import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { ClusterPage } from './cluster/cluster-page.tsx';
import { DataPage } from './data/data-page.tsx';
import { formatTime } from './format.ts';
import { linkTo, placeOf, useFragment } from './route.ts';
import type { Survey } from './session/cluster-survey.ts';
import { Login } from './session/login.tsx';
import { loadToken, scopeOf, seesCluster, storeToken } from './session/token.ts';
import { useSurvey } from './session/use-survey.ts';
import { TenantsPage } from './tenants/tenants-page.tsx';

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
    // The address may name a row.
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

function Session({ token, onRefused, onSignOut }: SessionProps): VNode {
  const observed = useSurvey(token, onRefused);
  const scope = scopeOf(token);
  const fragment = useFragment();
  const place = placeOf(fragment) ?? (seesCluster(scope) ? null : {});
  const showsTenants = place === null && fragment === '#tenants';
  const controls = (
    <>
      <nav aria-label="Pages">
        {seesCluster(scope) && (
          <a href="#cluster" aria-current={place === null && !showsTenants ? 'page' : undefined}>
            Cluster
          </a>
        )}
        {seesCluster(scope) && observed?.survey.hasTables !== false && (
          <a href="#tenants" aria-current={showsTenants ? 'page' : undefined}>
            Tenants
          </a>
        )}
        <a href={linkTo({})} aria-current={place === null ? undefined : 'page'}>
          Data
        </a>
      </nav>
      {observed !== null && place === null && <Seen survey={observed.survey} />}
      {token !== null && (
        <button id="sign-out" type="button" onClick={onSignOut}>
          Sign out
        </button>
      )}
    </>
  );
  if (observed === null) return <Frame controls={controls}>Loading status…</Frame>;
  const { survey } = observed;
  return (
    <Frame controls={controls}>
      {showsTenants ? (
        <TenantsPage survey={survey} token={token} />
      ) : place === null ? (
        <ClusterPage {...observed} />
      ) : (
        <DataPage key={survey.cluster} survey={survey} token={token} place={place} onRefused={onRefused} />
      )}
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
