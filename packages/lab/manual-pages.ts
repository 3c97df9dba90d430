/** Renders the manual as plain pages, for a lab that has no website to link to. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { Marked } from 'marked';
import { gfmHeadingId } from 'marked-gfm-heading-id';
import { replaceDiagrams } from './diagrams.ts';

/** The examples that the manual links to get a page too, because no installed package has them. */
const EXAMPLE = /^\.\.\/examples\/.*\.(?:ts|mjs)$/;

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
  const pictures = new Set(paths.filter((path) => /\.(?:png|svg)$/.test(path)));
  // Rendering a page adds the examples and the Markdown files that it links to, such as SPECs, to the set.
  for (const path of pages) {
    // A page outside the manual may link back into it.
    const resolve = (href: string): string => posix.join(posix.dirname(path), href).replace(/^\.\.\/docs\//, '');
    const source = readFileSync(join(folder, path), 'utf8');
    const markdown = EXAMPLE.test(path)
      ? `# ${posix.basename(path)}\n\n~~~~\n${source}~~~~`
      : replaceDiagrams(posix.basename(path, '.md'), source, (name, svg) => save(resolve(name), svg));
    const html = renderPage(markdown, resolve, pages, pictures);
    save(
      path,
      frame.replace('<!-- text -->', () => html),
    );
  }
  // The diagrams are saved already, and have no file to read.
  for (const path of pictures) if (existsSync(join(folder, path))) save(path, readFileSync(join(folder, path)));
  return files;
}

function renderPage(
  markdown: string,
  resolve: (href: string) => string,
  pages: Set<string>,
  pictures: Set<string>,
): string {
  return new Marked(gfmHeadingId(), {
    walkTokens(token) {
      if (token.type !== 'image') return;
      pictures.add(resolve(token.href));
      token.href = toFileName(resolve(token.href));
    },
    renderer: {
      link(link) {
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
}
