/** One column of cards below 64rem, where the table has no room; colours follow the system and never carry meaning alone. */
export const style = `
:root { color-scheme: light dark; --ink: #1b1f24; --paper: #fff; --line: #d5dae0; --quiet: #57606a; --good: #1a7f37; --bad: #b42318; --wait: #8a5a00; }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e6e8eb; --paper: #14171a; --line: #343a41; --quiet: #9aa4af; --good: #4ac26b; --bad: #ff7b72; --wait: #e3b341; }
}
* { box-sizing: border-box; }
body { margin: 0 auto; padding: 1rem; max-width: 80rem; color: var(--ink); background: var(--paper); font: 1rem/1.5 system-ui, sans-serif; }
h1 { margin: 0; font-size: 1.4rem; }
#summary { margin: .25rem 0 1.5rem; font-size: 1.1rem; }
#warnings { margin: 0 0 1.5rem; padding-left: 1.25rem; color: var(--wait); overflow-wrap: anywhere; }
#warnings:empty { display: none; }
caption { text-align: left; padding-bottom: .5rem; color: var(--quiet); overflow-wrap: anywhere; }
table { width: 100%; border-collapse: collapse; }
td, th { text-align: left; padding: .4rem .6rem; border-bottom: 1px solid var(--line); vertical-align: top; }
thead th { font-size: .85rem; color: var(--quiet); font-weight: 600; white-space: nowrap; }
td { font-variant-numeric: tabular-nums; }
code { font: .9em ui-monospace, monospace; }
footer { margin-top: 1rem; }
.quiet { color: var(--quiet); font-size: .9rem; }
.good { color: var(--good); } .bad { color: var(--bad); font-weight: 600; } .wait { color: var(--wait); font-weight: 600; }
a { color: inherit; }
a:focus-visible { outline: 2px solid currentColor; outline-offset: 2px; }
input { max-width: 100%; }
#login label { display: block; font-weight: 600; }
#token, #login button, #sign-out { font: inherit; padding: .3rem .7rem; margin-top: .25rem; }
#token { width: 28rem; }
#facts td { overflow-wrap: anywhere; }
@media (max-width: 64rem) {
  .cards thead { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); }
  .cards, .cards :is(caption, tbody, tr) { display: block; }
  .cards tr { border: 1px solid var(--line); border-radius: .5rem; margin-bottom: 1rem; padding: .5rem; }
  .cards :is(td, tbody th) { border: 0; padding: .15rem .4rem; display: flex; justify-content: space-between; gap: 1rem; }
  .cards :is(td, tbody th)::before { content: attr(data-label); color: var(--quiet); font-weight: 400; }
  .cards :is(td, tbody th) span { overflow-wrap: anywhere; min-width: 0; text-align: right; }
}
`;
