/**
 * Generates static content for search engines and link previews: a plain HTML page for each lesson, and the meta tags
 * of every page. The build runs this module in Node. `npm run site` later inserts the pictures at the HTML comments
 * "preview" and "picture".
 */
import { escapeMarkup } from '@polder/core/clocks/internal';
import type { SentenceParts } from '../ring/names.tsx';
import { memberName } from '../run/scene.ts';
import { LESSONS } from '../views/lessons/catalog.ts';
import { type AnyLesson, lessonTitle } from '../views/lessons/lesson.ts';

/** Returns the GitHub Pages URL of a repository given as OWNER/NAME, or null if none is given. */
export function githubPagesUrl(repository = ''): string | null {
  if (repository === '') return null;
  const [, owner, name] = /^([\w-]+)\/([\w.-]+)$/.exec(repository) ?? [];
  if (owner === undefined || name === undefined) {
    throw new Error(
      `GITHUB_REPOSITORY is "${repository}", which is not a repository name. Set it to OWNER/NAME, or unset it.`,
    );
  }
  const host = `${owner.toLowerCase()}.github.io`;
  return name.toLowerCase() === host ? `https://${host}/` : `https://${host}/${name}/`;
}

export interface Templates {
  /** The built `index.html`. */
  readonly lab: string;
  /** The built `lessons/index.html`. */
  readonly lesson: string;
}

interface Page {
  readonly path: string;
  readonly title: string;
  readonly description: string;
  /** The body of a static page. Absent for the interactive lab page. */
  readonly bodyHtml?: string;
}

const LAB_PAGE: Page = {
  path: 'index.html',
  title: 'Five computers keep one number. Make them lose it.',
  description: 'Raft in your browser: stop replicas, cut the network, and see why a majority matters.',
};

/** Returns the content of each file, by path. `baseUrl` is the lab's public URL. */
export function renderPages(templates: Templates, baseUrl: string | null): Map<string, string> {
  const files = new Map<string, string>();
  const urls: string[] = [];
  for (const page of [LAB_PAGE, contentsPage(), ...LESSONS.map(lessonPage)]) {
    const url = baseUrl === null ? null : baseUrl + page.path.replace(/index\.html$/, '');
    const html =
      page.bodyHtml === undefined
        ? templates.lab
        : templates.lesson
            .replace('<title>', () => `<title>${escapeMarkup(page.title)} · `)
            .replace('<!-- text -->', () => page.bodyHtml ?? '');
    files.set(
      page.path,
      html.replace('<!-- about -->', () => renderMetaTags(page, url)),
    );
    if (url !== null) urls.push(`<url><loc>${url}</loc></url>`);
  }
  if (baseUrl === null) return files;
  const sitemap = `<urlset xmlns="http://www.sitemaps.org/schemas/sitemap/0.9">\n${urls.join('\n')}\n</urlset>`;
  return files.set('sitemap.xml', `<?xml version="1.0" encoding="UTF-8"?>\n${sitemap}\n`);
}

function renderMetaTags({ title, description }: Page, url: string | null): string {
  return [
    `<meta name="description" content="${escapeMarkup(description)}">`,
    '<meta property="og:type" content="website">',
    '<meta property="og:site_name" content="Polder lab">',
    `<meta property="og:title" content="${escapeMarkup(title)}">`,
    `<meta property="og:description" content="${escapeMarkup(description)}">`,
    // The "Copy link" button also reads the canonical URL.
    ...(url === null ? [] : [`<meta property="og:url" content="${url}">`, `<link rel="canonical" href="${url}">`]),
  ].join('\n    ');
}

function contentsPage(): Page {
  const title = 'Lessons on Raft, Paxos and replication';
  const description = 'Guess what a cluster does, then watch it. The first lesson assumes no prior knowledge.';
  const items = LESSONS.map((lesson) => `<li>${renderLink(lesson)}: ${escapeMarkup(lesson.guidingQuestion)}</li>`);
  const htmlLines = [`<h1>${title}</h1>`, `<p>${description}</p>`, '<ol>', ...items, '</ol>'];
  return { path: 'lessons/index.html', title, description, bodyHtml: htmlLines.join('\n') };
}

function lessonPage(lesson: AnyLesson, index: number): Page {
  const { id, guidingQuestion, steps, takeaways, glossary, source } = lesson;
  const next = LESSONS[index + 1];
  const htmlLines = [
    `<p class="where">Lesson ${index + 1} · ${escapeMarkup(lessonTitle(lesson))}</p>`,
    `<h1>${escapeMarkup(guidingQuestion)}</h1>`,
    `<a class="start" href="../#lessons/${id}/1">Guess, then watch it happen</a>`,
    '<!-- picture -->',
    ...steps.flatMap((step, i) => [
      `<h2>${i + 1}. ${escapeMarkup(step.name)}</h2>`,
      `<p>${renderSentence(step.caption)}</p>`,
      `<p><strong>${escapeMarkup(step.question.prompt)}</strong></p>`,
      renderList(step.question.options.map(([option]) => option)),
      `<details><summary>What happens</summary><p>${renderSentence(step.explanation)}</p>`,
      renderList(
        step.question.options.flatMap(([option, , whyNot]) =>
          whyNot === undefined ? [] : `Not “${option}”. ${whyNot}`,
        ),
      ),
      `<p><a href="../#lessons/${id}/${i + 1}">Watch step ${i + 1}</a></p></details>`,
    ]),
    '<h2>What to remember</h2>',
    renderList(takeaways),
    '<h2>What the papers call it</h2>',
    renderList(glossary.map(([plainWords, term]) => `“${plainWords}”: ${term}`)),
    `<p>Read on: ${escapeMarkup(source.paper)}, ${escapeMarkup(source.section)}.</p>`,
    `<p>The code that runs here: <code>${escapeMarkup(source.file)}</code></p>`,
    ...(next === undefined ? [] : [`<p>Next lesson: ${renderLink(next)}</p>`]),
  ];
  const description = takeaways.join(' ');
  return {
    path: `lessons/${id}.html`,
    title: `${lessonTitle(lesson)} – ${guidingQuestion}`,
    description,
    bodyHtml: htmlLines.join('\n'),
  };
}

function renderLink(lesson: AnyLesson): string {
  return `<a href="./${lesson.id}.html">${escapeMarkup(lessonTitle(lesson))}</a>`;
}

function renderList(items: readonly string[]): string {
  return `<ul>${items.map((item) => `<li>${escapeMarkup(item)}</li>`).join('')}</ul>`;
}

function renderSentence(parts: SentenceParts): string {
  return parts.map((part) => (typeof part === 'string' ? escapeMarkup(part) : memberName(part))).join('');
}
