import theme from 'vitepress/theme-without-fonts';
import { Diagram } from './diagram.js';
import './style.css';

// oxlint-disable-next-line import/no-default-export -- VitePress requires it.
export default { extends: theme, enhanceApp: ({ app }) => void app.component('Diagram', Diagram) };
