import { bundledPage } from './bundled-page.ts';

/** The self-contained HTML page that a node serves at `/`. Its source is in `app/`. */
export const dashboardPage: string = bundledPage({
  title: 'Kimberlite',
  bundle: 'dashboard-page',
  body: '<noscript><p>This page needs JavaScript. Without it, see <a href="/status">/status</a>.</p></noscript>',
});
