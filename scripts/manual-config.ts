/** The VitePress configuration. `scripts/manual.ts` generates a config file that calls `createConfig`. */
import { toAnchor } from '@polder/test-support/markdown';

export interface Site {
  /** The public URL of the lab (Polder's web app). The manual is served at this URL plus `manual/`. */
  readonly home: string;
  readonly repository: string;
  readonly version: string;
  /** Maps each page name to its heading. */
  readonly titles: Readonly<Record<string, string>>;
}

/** The order of the sidebar. Pages that are not listed here come last. */
const SECTIONS = {
  'Use a cluster': 'CLIENT QUEUES REGISTERS EMBEDDING SQLITE SQLITE-ORMS RESILIENCE MIGRATING',
  'Run a cluster': 'DEPLOY OPERATIONS CONFIGURATION SECURITY MONITORING TROUBLESHOOTING MEMBERSHIP BACKUP ETCD PBFT',
  'Test distributed code': 'SIMULATION SCENARIOS NODE-PROGRAMS DATABASES GALLERY CHECKERS MAELSTROM CAUSALITY',
  'Learn and look up': 'FUNDAMENTALS LEARN GLOSSARY COMMANDS BENCHMARKS CHANGELOG',
  'Work on Polder': 'CONTRIBUTING ARCHITECTURE TESTING DEPENDENCIES',
};

/** Makes tables about as wide as they are on GitHub. */
const STYLE = `html .VPDoc.has-aside .container .content .content-container { max-width: none }
html .vp-doc :is(th, td) { padding: 6px 10px }`;

/** The part of markdown-it that is used here. */
interface Markdown {
  readonly utils: { escapeHtml(text: string): string };
  readonly renderer: { rules: Record<string, (tokens: { content: string }[], index: number) => string> };
}

function buildSidebar(titles: Site['titles']) {
  const sections = Object.entries(SECTIONS).map(([text, names]) => ({ text, names: names.split(' ') }));
  const unlistedPages = Object.keys(titles).filter(
    (name) => name !== 'index' && !sections.some(({ names }) => names.includes(name)),
  );
  return [...sections, { text: 'More', names: unlistedPages }]
    .map(({ text, names }) => ({
      text,
      items: names.filter((name) => name in titles).map((name) => ({ text: titles[name], link: `/${name}` })),
    }))
    .filter(({ items }) => items.length > 0);
}

export function createConfig({ home, repository, version, titles }: Site): object {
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
        { text: 'Lab', link: home, target: '_self' },
        { text: 'Source', link: repository },
        { text: version, link: '/CHANGELOG' },
      ],
      sidebar: buildSidebar(titles),
      search: { provider: 'local' },
      outline: [2, 3],
    },
  };
}
