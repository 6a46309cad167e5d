import { Html } from './html.ts';

export const style = new Html(`
:root {
  --page: #f6f7f9; --card: #fff; --text: #1b2029; --quiet: #58616f; --rule: #dfe3e9;
  --pass: #14733b; --fail: #b8231f; --fail-back: #fdeeed; --writes: #1763c6; --reads: #0a8a78;
  --fault: #f9e3bd; --fault-edge: #b9740a; --view: #7a45c4; --paused: #eceef2; --backup: #cbdcf3; --axis: 3.6rem;
}
@media (prefers-color-scheme: dark) {
  :root {
    --page: #101318; --card: #191d25; --text: #e6e9ee; --quiet: #a0a9b7; --rule: #303744;
    --pass: #5fd08b; --fail: #ff8a83; --fail-back: #38201f; --writes: #6cabff; --reads: #42cdb6;
    --fault: #43351b; --fault-edge: #e3a73f; --view: #bf9af7; --paused: #252a34; --backup: #2e4160;
  }
}
* { box-sizing: border-box; print-color-adjust: exact; }
body { margin: 0 auto; max-width: 70rem; padding: 1.5rem 1rem; background: var(--page); color: var(--text);
  font: 15px/1.45 system-ui, sans-serif; font-variant-numeric: tabular-nums; overflow-wrap: anywhere; }
h1, h2 { margin: 0; font-size: 1.5rem; }
h2 { font-size: 1.25rem; }
h3 { margin: 1.5rem 0 .4rem; font-size: 1rem; }
p { margin: .3rem 0; }
a { color: var(--writes); }
code { font: .9em ui-monospace, monospace; white-space: pre-wrap; }
section { margin-top: 1.25rem; padding: 1.25rem 1.5rem; background: var(--card); border: 1px solid var(--rule); border-radius: 8px;
  overflow-x: clip; }
.quiet, dt, thead, summary, .keys, .x-axis, .y-axis, .lane > b { color: var(--quiet); }
.verdict { padding: .1em .5em; border-radius: 4px; background: var(--fail); color: var(--card); font-size: .8em;
  font-weight: 700; vertical-align: .1em; white-space: nowrap; }
.verdict.pass { background: var(--pass); }
.bad { color: var(--fail); font-weight: 700; }
.problems, .warnings { margin: .8rem 0; padding: .6rem 1rem .6rem 2rem; border-left: 4px solid var(--fail); background: var(--fail-back); }
.warnings { border-color: var(--fault-edge); background: var(--fault); }
.problems li { white-space: pre-wrap; }
dl { display: flex; flex-wrap: wrap; gap: .3rem 1.75rem; margin: .6rem 0 0; }
dd { margin: 0; }
.settings div { display: flex; gap: .5rem; }
.settings dt { flex: none; }
.figures { gap: .6rem 2rem; margin: 1rem 0; padding: .8rem 0; border-block: 1px solid var(--rule); }
.figures dt { font-size: .8rem; }
.figures dd { font-size: 1.25rem; font-weight: 600; }
figure { margin: 1.1rem 0 0; }
figcaption { display: flex; flex-wrap: wrap; justify-content: space-between; gap: .1rem 1rem; margin-bottom: .7rem; }
.keys { display: flex; flex-wrap: wrap; align-items: center; gap: 0 .9rem; margin: 0; padding: 0; list-style: none; font-size: .8rem; }
.keys i { display: inline-block; width: 1rem; height: .7rem; margin-right: .35rem; vertical-align: middle; }
.keys .line { height: 0; border-top: 3px solid; }
.keys .tail { border-top-width: 1px; opacity: .7; }
.keys .view { width: 0; border-left: 2px dashed var(--view); }
.writes { color: var(--writes); } .reads { color: var(--reads); } .failed { color: var(--fail); }
.fault { background: var(--fault); fill: var(--fault); }
.paused { background: var(--paused); fill: var(--paused); }
.primary { background: var(--writes); } .backup { background: var(--backup); } .standby { background: var(--quiet); }
.removed { background: linear-gradient(var(--quiet), var(--quiet)) center / 100% 1px no-repeat; }
.view-change { background: var(--view); } .recovering { background: var(--reads); } .quarantined { background: var(--text); }
.no-quorum { background: repeating-linear-gradient(90deg, var(--fault-edge) 0 3px, var(--fault) 3px 5px); }
.unreachable { background: repeating-linear-gradient(135deg, var(--fail) 0 3px, var(--fail-back) 3px 5px); }
.lane { display: grid; grid-template-columns: var(--axis) 1fr; align-items: center; margin-top: 3px; font-size: .75rem; }
.lane > b { padding-right: .5rem; font-weight: 400; text-align: right; white-space: nowrap; }
.lane > div { position: relative; height: 1rem; }
.lane > div > * { position: absolute; height: 100%; line-height: 1rem; white-space: nowrap; text-indent: 3px; font-weight: 600; }
.faults span { border-left: 2px solid var(--fault-edge); background: var(--fault); }
.views span { border-left: 2px solid var(--view); color: var(--view); }
.plot { display: grid; grid-template-columns: var(--axis) minmax(0, 1fr); }
svg { width: 100%; height: 10.5rem; overflow: visible; }
path { fill: none; vector-effect: non-scaling-stroke; }
path.grid { stroke: var(--quiet); opacity: .22; }
path.view { stroke: var(--view); stroke-dasharray: 4 3; }
path.line { stroke: currentColor; stroke-width: 2; stroke-linecap: round; stroke-linejoin: round; }
path.tail { stroke-width: 1; opacity: .7; }
path.failed { stroke-width: 3; }
.x-axis, .y-axis { position: relative; font-size: .75rem; white-space: nowrap; }
.x-axis { height: 1.3rem; margin-left: var(--axis); }
.x-axis span { position: absolute; top: .25rem; transform: translateX(-50%); }
.y-axis span { position: absolute; right: .5rem; transform: translateY(-50%); }
details { margin-top: .6rem; font-size: .85rem; }
summary { cursor: pointer; }
.scrolls { max-height: 20rem; overflow: auto; }
table { width: 100%; border-collapse: collapse; }
th, td { padding: .35rem 1.2rem .35rem 0; border-bottom: 1px solid var(--rule); text-align: left; vertical-align: top; }
th { font-weight: 600; white-space: nowrap; }
thead th { font-size: .8rem; font-weight: 400; }
td.text { overflow-wrap: break-word; }
td.text:last-child { padding-right: 0; overflow-wrap: anywhere; }
.number, .numbers td, .numbers th { text-align: right; white-space: nowrap; }
.bar { display: inline-block; width: 6rem; height: .6rem; margin-left: .6rem; background: var(--paused); }
.bar i { display: block; height: 100%; background: var(--fault-edge); }
.bad .bar i { background: var(--fail); }
h3.part { margin: 2rem 0 0; font-size: 1.15rem; }
.application th { white-space: normal; }
.application thead th.number { width: 1%; white-space: nowrap; }
.trace { margin: .4rem 0; padding: 0; list-style: none; }
.trace li { display: grid; grid-template-columns: .8rem 4rem 6rem minmax(0, 1fr) 17rem; gap: 0 .6rem; align-items: baseline;
  padding: .3rem .5rem; border-top: 1px solid var(--rule); }
.trace .violation { background: var(--fail-back); } .trace :is(.suspect, .related) { background: var(--paused); }
@media (min-width: 46.01rem) { .application tr > :last-child { width: 35%; } }
@media (max-width: 60rem) {
  .trace li { grid-template-columns: .8rem 4rem minmax(0, 1fr); }
  .trace div, .trace small { grid-column: 2 / -1; }
}
@media (max-width: 46rem) {
  :root { --axis: 3rem; }
  body { padding: 1rem .5rem; }
  section { padding: 1rem .9rem 1rem .75rem; }
  .figures { display: grid; grid-template-columns: repeat(2, 1fr); gap: .5rem 1rem; }
  .figures dd { font-size: 1.1rem; }
  .list thead { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); }
  .list tr { display: block; padding: .4rem 0; border-bottom: 1px solid var(--rule); }
  .list th, .list td { display: flex; padding: .05rem 0; border: 0; text-align: left; white-space: normal; }
  .list td::before { flex: 0 0 7rem; content: attr(data-title); color: var(--quiet); }
  .list td > span { min-width: 0; }
}
`);
