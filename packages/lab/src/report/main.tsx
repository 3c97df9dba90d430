import '../page/tokens.css';
import '../page/page.css';
import '../ring/ring.css';
import '../strip/strip.css';
import '../views/runs/runs.css';
import './report.css';
import { render } from 'preact';
import { initTheme } from '../page/theme.ts';
import { decodeContent } from './content.ts';
import { Report } from './report.tsx';

initTheme();
const content = await decodeContent(document.getElementById('run')?.textContent ?? '');
if (content === null) document.body.append('This file contains no run. Save one in the lab.');
else render(<Report content={content} />, document.body);
