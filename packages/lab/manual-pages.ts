/** Renders the manual as plain pages, for a lab that has no website to link to. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { escapeMarkup } from '@polder/core/clocks/internal';
import { Marked, type MarkedToken, type Token } from 'marked';
import { getHeadingList, gfmHeadingId } from 'marked-gfm-heading-id';
import { replaceDiagrams } from './diagrams.ts';
import type { Section } from './src/site/manual-search-index.ts';

/** The examples that the manual links to get a page too, because no installed package has them. */
const EXAMPLE = /^\.\.\/examples\/.*\.(?:ts|mjs)$/;

/** The manual's sources link to a lab on its default port. These pages link to the lab that serves them. */
const DEFAULT_LAB_URL = 'http://127.0.0.1:7653/';

/** The elements that `src/site/manual-search.ts` expects. */
const SEARCH_BOX = `<div class="manual-search" role="search">
      <input type="search" aria-label="Search the manual" placeholder="Search the manual" aria-keyshortcuts="/" maxlength="200" autocomplete="off" autocapitalize="off" spellcheck="false">
      <p role="status"></p>
      <ol aria-label="Results"></ol>
    </div>`;

interface RenderedPage {
  readonly html: string;
  /** `anchor` is the ID of the section's heading. */
  readonly sections: readonly { readonly anchor: string; readonly heading: string; readonly text: string }[];
}

/** All pages lie in one folder, so that the template's relative addresses work. */
function toFileName(path: string): string {
  if (path === 'README.md') return 'index.html';
  const name = toRepositoryPath(path)
    .replace(/^docs\//, '')
    .replaceAll('/', '-');
  return EXAMPLE.test(path) ? `${name}.html` : name.replace(/\.md$/, '.html');
}

/** `path` is relative to the manual's folder, as are all other paths in this file. */
function toRepositoryPath(path: string): string {
  return posix.join('docs', path);
}

/** `folder` holds the manual, and `template` is that of the lessons. Returns the pages, pictures and searchable text by path. */
export function renderManual(template: string, folder: string): Map<string, string | Uint8Array> {
  const frame = template
    .replace(/<script.*?<\/script>/gs, '')
    .replace('</head>', '<script type="module" src="./search.js"></script></head>')
    .replace('All lessons', 'All pages')
    .replace('<main>', `${SEARCH_BOX}\n    <main class="manual">`);
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => path.replaceAll('\\', '/'));
  const pages = new Set(paths.filter((path) => path.endsWith('.md')));
  const files = new Map<string, string | Uint8Array>();
  const save = (path: string, content: string | Uint8Array) => files.set(`docs/${toFileName(path)}`, content);
  const pictures = new Set(paths.filter((path) => /\.(?:png|svg)$/.test(path)));
  const renderedPages = new Map<string, RenderedPage>();
  // Rendering a page adds the examples and the Markdown files that it links to, such as SPECs, to the set.
  for (const path of pages) {
    // A page outside the manual may link back into it.
    const resolve = (href: string): string => posix.join(posix.dirname(path), href).replace(/^\.\.\/docs\//, '');
    const source = readFileSync(join(folder, path), 'utf8');
    const markdown = EXAMPLE.test(path)
      ? `# ${posix.basename(path)}\n\n~~~~\n${source}~~~~`
      : replaceDiagrams(posix.basename(path, '.md'), source, (name, svg) => save(resolve(name), svg));
    renderedPages.set(path, renderPage(markdown, resolve, pages, pictures));
  }
  const firstHeadings = [...renderedPages.values()].map(({ sections }) => sections[0]?.heading);
  const allSections: Section[] = [];
  for (const [path, { html, sections }] of renderedPages) {
    const firstHeading = sections[0]?.heading ?? posix.basename(path);
    const isUnique = firstHeadings.filter((heading) => heading === firstHeading).length === 1;
    const pageTitle = isUnique ? firstHeading : `${firstHeading} (${toRepositoryPath(path)})`;
    save(
      path,
      frame
        .replace('<title>Polder lab', () => `<title>${escapeMarkup(pageTitle)} · Polder manual`)
        .replace('<!-- text -->', () => html),
    );
    for (const [i, { anchor, heading, text }] of sections.entries()) {
      const id = `./${encodeURIComponent(toFileName(path))}#${anchor}`;
      allSections.push({ id, pageTitle, heading: i === 0 ? '' : heading, text, isAppendix: path.startsWith('../') });
    }
  }
  files.set('docs/search-sections.js', `export default ${JSON.stringify(allSections)};\n`);
  // The diagrams are saved already, and have no file to read.
  for (const path of pictures) if (existsSync(join(folder, path))) save(path, readFileSync(join(folder, path)));
  return files;
}

function renderPage(
  markdown: string,
  resolve: (href: string) => string,
  pages: Set<string>,
  pictures: Set<string>,
): RenderedPage {
  let blocks: readonly Token[] = [];
  const headings: Token[] = [];
  const html = new Marked(gfmHeadingId(), {
    hooks: { processAllTokens: (tokens) => (blocks = tokens) },
    walkTokens(token) {
      if (token.type === 'heading') headings.push(token);
      if (token.type !== 'image') return;
      pictures.add(resolve(token.href));
      token.href = toFileName(resolve(token.href));
    },
    renderer: {
      link(link) {
        if (link.href.startsWith(DEFAULT_LAB_URL)) {
          const href = escapeMarkup(link.href.replace(DEFAULT_LAB_URL, '../'));
          return `<a href="${href}">${this.parser.parseInline(link.tokens)}</a>`;
        }
        if (/^(?:https?:|#)/.test(link.href)) return false;
        const [file = ''] = link.href.split('#');
        const target = resolve(file);
        if (EXAMPLE.test(target) || target.endsWith('.md')) pages.add(target);
        const text = this.parser.parseInline(link.tokens);
        // The repository's other files are not part of the lab, so readers get their paths.
        return pages.has(target)
          ? `<a href="${encodeURI(link.href.replace(file, toFileName(target)))}">${text}</a>`
          : `${text} (<code>${encodeURI(toRepositoryPath(target))}</code>)`;
      },
    },
  }).parse(markdown, { async: false });
  const starts = [...blocks.keys()].filter((i) => blocks[i]?.type === 'heading');
  const sections = starts.map((start, i) => {
    const [heading, ...body] = blocks.slice(start, starts[i + 1]) as [Token, ...Token[]];
    const anchor = getHeadingList()[headings.indexOf(heading)]?.id ?? '';
    return { anchor, heading: toPlainText([heading]), text: toPlainText(body) };
  });
  // Code and tables scroll sideways on a phone, so the keyboard must be able to reach them.
  return { html: html.replace(/<(pre|table)>/g, '<$1 tabindex="0">'), sections };
}

function toPlainText(blocks: readonly Token[]): string {
  return blocks.map(extractText).join(' ').replace(/\s+/g, ' ').trim();
}

function extractText(anyToken: Token): string {
  const token = anyToken as MarkedToken;
  if (token.type === 'html') return ' ';
  if (token.type === 'list') return toPlainText(token.items);
  if (token.type === 'list_item' || token.type === 'blockquote') return toPlainText(token.tokens);
  if (token.type === 'table') {
    return [token.header, ...token.rows]
      .flatMap((row) => row.map(({ tokens }) => tokens.map(extractText).join('')))
      .join(' ');
  }
  if ('tokens' in token && token.tokens !== undefined) return token.tokens.map(extractText).join('');
  return 'text' in token ? token.text : ' ';
}
