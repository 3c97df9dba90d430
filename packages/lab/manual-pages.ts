/** Renders the manual as plain pages, for a lab that has no website to link to. */
import { posix } from 'node:path';
import { Marked } from 'marked';
import { gfmHeadingId } from 'marked-gfm-heading-id';

/** All pages lie in one folder, so that the template's relative addresses work. */
function toFileName(path: string): string {
  return path === 'README.md' ? 'index.html' : path.replaceAll('/', '-').replace(/\.md$/, '.html');
}

/** `sources` has the Markdown by its path below `docs`. `template` is that of the lessons. Returns the HTML by path. */
export function renderManual(template: string, sources: ReadonlyMap<string, string>): Map<string, string> {
  const frame = template
    .replace(/<script.*?<\/script>/gs, '')
    .replace('All lessons', 'All pages')
    .replace('<title>Polder lab', '<title>Polder manual');
  const render = (path: string, markdown: string): string =>
    new Marked(gfmHeadingId(), {
      renderer: {
        // Pictures and the repository's other files are not part of the lab.
        image: () => '',
        link(link) {
          if (/^(?:https?:|#)/.test(link.href)) return false;
          const [file = ''] = link.href.split('#');
          const target = posix.join(posix.dirname(path), file);
          const text = this.parser.parseInline(link.tokens);
          return sources.has(target)
            ? `<a href="${encodeURI(link.href.replace(file, toFileName(target)))}">${text}</a>`
            : text;
        },
      },
    }).parse(markdown, { async: false });
  return new Map(
    [...sources].map(([path, markdown]) => [
      `docs/${toFileName(path)}`,
      frame.replace('<!-- text -->', () => render(path, markdown)),
    ]),
  );
}
