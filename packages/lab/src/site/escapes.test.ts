import { expect, onTestFinished, test } from 'vitest';
import { LESSONS } from '../views/lessons/catalog.ts';
import { renderPages } from './pages.ts';

const TEMPLATES = { lab: '<!-- about -->', lesson: '<title></title><!-- about --><!-- text -->' };
const MARKUP = '"><script>&';

/** Overrides fields of the lesson catalogue until the test ends. */
function override(target: object, fields: Readonly<Record<string, unknown>>): void {
  const originalFields = Object.fromEntries(Object.keys(fields).map((name) => [name, Reflect.get(target, name)]));
  Object.assign(target, fields);
  onTestFinished(() => void Object.assign(target, originalFields));
}

test('markup in a lesson’s text is escaped on every page', () => {
  const [lesson] = LESSONS;
  const step = lesson?.steps[0];
  if (lesson === undefined || step === undefined) throw new Error('The catalogue has no lesson with a step.');
  override(lesson, { name: MARKUP, about: MARKUP, takeaways: [MARKUP] });
  override(lesson.source, { paper: MARKUP, section: MARKUP, file: MARKUP });
  override(step, { name: MARKUP, caption: [MARKUP], explanation: [MARKUP] });
  override(step.question, { prompt: MARKUP });
  const pages = renderPages(TEMPLATES, null);
  expect(pages.get(`lessons/${lesson.id}.html`)).toContain('content="&quot;&gt;&lt;script&gt;&amp;');
  for (const [path, html] of pages) expect(html, path).not.toContain('<script');
});
