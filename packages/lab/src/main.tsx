import './page/tokens.css';
import './page/page.css';
import './ring/ring.css';
import './strip/strip.css';
import { render } from 'preact';
import { Page } from './page/page.tsx';
import { initTheme } from './page/theme.ts';
import { createWorkerStore } from './run/start.ts';

initTheme();
render(<Page run={createWorkerStore()} />, document.body);
