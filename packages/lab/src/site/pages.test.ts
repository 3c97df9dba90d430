import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LESSONS } from '../views/lessons/catalog.ts';
import { githubPagesUrl, renderPages } from './pages.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');
const TEMPLATES = { lab: read('../../index.html'), lesson: read('../../lessons/index.html') };
const SITE_URL = 'https://owner.example/name/';

const stripTags = (html = ''): string =>
  html.replace(/<[^>]*>/g, '').replace(/&#(\d+);/g, (_, code) => String.fromCharCode(Number(code)));

test('the public URL is derived from the repository name; without a name there is no URL', () => {
  expect(githubPagesUrl('Owner/Name')).toBe('https://owner.github.io/Name/');
  expect(githubPagesUrl('Owner/Owner.github.io')).toBe('https://owner.github.io/');
  expect(githubPagesUrl(undefined)).toBeNull();
  expect(() => githubPagesUrl('a/b"><script>')).toThrow('Set it to OWNER/NAME');
  const pages = renderPages(TEMPLATES, null);
  expect([...pages.values()].join()).not.toMatch(/https?:|canonical/);
  expect(pages.has('sitemap.xml')).toBe(false);
});

test.each(LESSONS)(
  'the lesson $id has a page with its title and all its text',
  ({ id, name, guidingQuestion, ...lesson }) => {
    const pages = renderPages(TEMPLATES, SITE_URL);
    const html = pages.get(`lessons/${id}.html`) ?? '';
    expect(stripTags(/<title>.*<\/title>/.exec(html)?.[0])).toBe(
      `${name}: ${lesson.technicalTerm} – ${guidingQuestion} · Polder lab`,
    );
    const texts = lesson.steps.flatMap(({ caption, question, explanation }) => [
      ...caption,
      question.prompt,
      ...explanation,
      ...question.options.map(([, , whyNot]) => whyNot),
    ]);
    for (const text of [...texts, ...lesson.takeaways, ...lesson.glossary.flat(), ...Object.values(lesson.source)])
      if (typeof text === 'string') expect(stripTags(html)).toContain(text);
    expect(html).toContain(`<link rel="canonical" href="${SITE_URL}lessons/${id}.html">`);
    expect(pages.get('sitemap.xml')).toContain(`<loc>${SITE_URL}lessons/${id}.html</loc>`);
    expect(pages.get('lessons/index.html')).toContain(`href="./${id}.html"`);
  },
);

test('the lab’s page has a canonical link, and lessons refer to replicas by letter', () => {
  const pages = renderPages(TEMPLATES, SITE_URL);
  expect(pages.get('index.html')).toContain(`<link rel="canonical" href="${SITE_URL}">`);
  expect(pages.get('lessons/elections.html')).toMatch(/<p>[A-E] leads\./);
});
