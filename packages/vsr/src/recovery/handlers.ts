import { assert } from '@kimberlite/base';
import { sendPings } from '../clock/handlers.ts';
import { isNormalPrimary, isPrimary, isSoleVoter } from '../core/role.ts';
import { startAudit } from '../divergence/audit-handlers.ts';
import { rebuildAfterBoot } from '../divergence/rebuild.ts';
import { heartbeatTimeoutMs, setHeartbeatTimeout } from '../failure-detection/heartbeat-timeout.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { beginSync } from '../state-sync/fetch.ts';
import { beginLoading } from '../state-sync/load.ts';
import { sendDoViewChange } from '../view-change/do-view-change-handlers.ts';
import { armViewChangeTimer, enterView } from '../view-change/enter-view.ts';
import { becomeNormal } from '../view-change/install-log.ts';
import { askForStartView } from '../view-change/request-start-view.ts';
import { loadLog, refuseDamage } from './load-log.ts';
import { type RestartAction, type RestartFacts, restartTable } from './restart-rules.ts';

// Replica restart (Table E): chooses the replica's status from its superblock and recovered log.

export function onStart<S>(r: Replica<S>): void {
  loadLog(r);
  const headCertain = r.recovery.recovered.headCertain && r.wal.entries.has(r.head);
  const settled = r.view === r.logView;
  const facts: RestartFacts = { alone: isSoleVoter(r), settled, headCertain, primary: isPrimary(r) };
  const row = restartTable.find((candidate) => candidate.matches(facts));
  assert(row !== undefined, 'the restart rules cover every case');
  sendPings(r);
  restart(r, row.action);
  assert(!isNormalPrimary(r), 'a restarted primary never resumes its view');
  r.recovery.recovered = { slots: [], head: r.recovery.recovered.head, headCertain: r.recovery.recovered.headCertain };
  const [newest] = r.checkpointing.refs;
  if (r.divergence.quarantine !== null) {
    r.mark('restarted-quarantined');
    rebuildAfterBoot(r);
  } else if (newest !== undefined) beginLoading(r, newest, 'boot');
  else if (!r.execution.stateLoaded) {
    r.mark('restarted-without-memory');
    beginSync(r);
  }
  startAudit(r);
  advanceApply(r);
}

function restart<S>(r: Replica<S>, action: RestartAction): void {
  if (action === 'recovering-head') {
    r.mark('restarted-unsure-of-head');
    return askForStartView(r, r.view);
  }
  r.status = 'view-change';
  switch (action) {
    case 'next-view-alone':
      refuseDamage(r);
      r.mark('restarted-alone');
      return enterView(r, r.view + 1);
    case 'next-view':
      r.mark('restarted-as-primary');
      return enterView(r, r.view + 1);
    case 'resume-view-change':
      r.mark('restarted-in-view-change');
      armViewChangeTimer(r);
      return sendDoViewChange(r);
    case 'normal':
      becomeNormal(r);
      setHeartbeatTimeout(r, heartbeatTimeoutMs(r));
      // Learn of ops that were prepared while this replica was down.
      return askForStartView(r, r.view);
  }
}
