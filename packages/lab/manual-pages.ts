/** Renders the manual as plain pages, for a lab that has no website to link to. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { Marked } from 'marked';
import { gfmHeadingId } from 'marked-gfm-heading-id';
import { replaceDiagrams } from './diagrams.ts';

/** The examples that the manual links to get a page too, because no installed package has them. */
const EXAMPLE = /^\.\.\/examples\/.*\.(?:ts|mjs)$/;

/** All pages lie in one folder, so that the template's relative addresses work. */
function toFileName(path: string): string {
  if (EXAMPLE.test(path)) return toFileName(`${path.slice('../'.length)}.md`);
  return path === 'README.md' ? 'index.html' : path.replaceAll('/', '-').replace(/\.md$/, '.html');
}

/** `folder` holds the manual, and `template` is that of the lessons. Returns the pages and pictures by path. */
export function renderManual(template: string, folder: string): Map<string, string | Uint8Array> {
  const frame = template
    .replace(/<script.*?<\/script>/gs, '')
    .replace('All lessons', 'All pages')
    .replace('<main>', '<main class="manual">')
    .replace('<title>Polder lab', '<title>Polder manual');
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((path) => path.replaceAll('\\', '/'));
  const pages = new Set(paths.filter((path) => path.endsWith('.md')));
  const files = new Map<string, string | Uint8Array>();
  const save = (path: string, content: string | Uint8Array) => files.set(`docs/${toFileName(path)}`, content);
  for (const path of paths) if (/\.(?:png|svg)$/.test(path)) save(path, readFileSync(join(folder, path)));
  // Rendering a page adds its examples to the set.
  for (const path of pages) {
    const resolve = (href: string): string => posix.join(posix.dirname(path), href);
    const source = readFileSync(join(folder, path), 'utf8');
    const markdown = EXAMPLE.test(path)
      ? `# ${posix.basename(path)}\n\n~~~~\n${source}~~~~`
      : replaceDiagrams(posix.basename(path, '.md'), source, (name, svg) => save(resolve(name), svg));
    const html = renderPage(markdown, resolve, pages);
    save(
      path,
      frame.replace('<!-- text -->', () => html),
    );
  }
  return files;
}

function renderPage(markdown: string, resolve: (href: string) => string, pages: Set<string>): string {
  return new Marked(gfmHeadingId(), {
    walkTokens(token) {
      if (token.type === 'image') token.href = toFileName(resolve(token.href));
    },
    renderer: {
      link(link) {
        if (/^(?:https?:|#)/.test(link.href)) return false;
        const [file = ''] = link.href.split('#');
        const target = resolve(file);
        if (EXAMPLE.test(target)) pages.add(target);
        const text = this.parser.parseInline(link.tokens);
        // The repository's other files are not part of the lab.
        return pages.has(target)
          ? `<a href="${encodeURI(link.href.replace(file, toFileName(target)))}">${text}</a>`
          : text;
      },
    },
  }).parse(markdown, { async: false });
}
