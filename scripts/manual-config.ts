/** The VitePress configuration. `scripts/manual.ts` generates a config file that calls `createConfig`. */
import { toAnchor } from '@polder/test-support/markdown';

export interface Site {
  /** The public URL of the lab (Polder's web app). The manual is served at this URL plus `manual/`. */
  readonly home: string;
  readonly repository: string;
  readonly version: string;
  readonly sidebar: readonly { readonly text: string; readonly items: readonly { text: string; link: string }[] }[];
}

/** Makes tables about as wide as they are on GitHub, and keeps drawings readable in the dark theme. */
const STYLE = `html .VPDoc.has-aside .container .content .content-container { max-width: none }
html .vp-doc :is(th, td) { padding: 6px 10px }
html.dark .vp-doc img { background: white; border-radius: 8px }`;

/** The part of markdown-it that is used here. */
interface Markdown {
  readonly utils: { escapeHtml(text: string): string };
  readonly renderer: { rules: Record<string, (tokens: { content: string }[], index: number) => string> };
}

export function createConfig({ home, repository, version, sidebar }: Site): object {
  const { pathname } = new URL(home);
  return {
    title: 'Polder',
    description: `The manual of Polder ${version}`,
    base: `${pathname}manual/`,
    head: [
      ['link', { rel: 'icon', href: `${pathname}icon.svg` }],
      ['style', {}, STYLE],
    ],
    sitemap: { hostname: `${home}manual/` },
    // The pages are written for GitHub, so use its anchor format and treat braces as plain text.
    markdown: {
      anchor: { slugify: toAnchor },
      attrs: { disable: true },
      config({ renderer, utils }: Markdown) {
        const escapeText = (text = '') => utils.escapeHtml(text).replaceAll('{', '&#123;');
        renderer.rules['text'] = (tokens, index) => escapeText(tokens[index]?.content);
        renderer.rules['code_inline'] = (tokens, index) => `<code>${escapeText(tokens[index]?.content)}</code>`;
      },
    },
    themeConfig: {
      nav: [
        { text: 'API', link: '/reference/api' },
        { text: 'Lab', link: home, target: '_self' },
        { text: 'Source', link: repository },
        { text: version, link: '/changelog' },
      ],
      sidebar,
      search: { provider: 'local' },
      outline: [2, 3],
    },
  };
}
