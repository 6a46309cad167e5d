import { useData, withBase } from 'vitepress';
import { h, onMounted, ref, watch } from 'vue';

let loading;
let drawnCount = 0;

const loadMermaid = () =>
  (loading ??= new Promise((resolve, reject) => {
    const script = { src: withBase('/mermaid.js'), onload: () => resolve(window.mermaid), onerror: reject };
    document.head.append(Object.assign(document.createElement('script'), script));
  }));

/** A Mermaid diagram in the page's colour scheme. It shows its source until it is drawn. */
export const Diagram = {
  props: ['source'],
  setup(props) {
    const source = decodeURIComponent(props.source);
    const { isDark } = useData();
    const svg = ref(null);
    const draw = async () => {
      const mermaid = await loadMermaid();
      mermaid.initialize({
        startOnLoad: false,
        suppressErrorRendering: true,
        theme: isDark.value ? 'dark' : 'default',
        sequence: { mirrorActors: false, width: 90, actorMargin: 20, diagramMarginX: 8 },
      });
      svg.value = (await mermaid.render(`diagram-${drawnCount++}`, source)).svg;
    };
    onMounted(draw);
    watch(isDark, draw);
    return () =>
      svg.value === null
        ? h('pre', { class: 'diagram' }, source)
        : h('div', { class: 'diagram', innerHTML: svg.value });
  },
};
