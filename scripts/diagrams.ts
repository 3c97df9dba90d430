/** Draws the manual's Mermaid blocks as SVG files, so that the website needs no script for them, and an error fails its build. */
import { writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Page } from 'playwright-core';

interface Mermaid {
  initialize(options: object): void;
  render(id: string, source: string): Promise<{ svg: string }>;
}

/**
 * Writes each diagram of a Markdown page beside `path`, and returns the page with images in their place. `browserPage`
 * must have loaded Mermaid.
 */
export async function replaceDiagrams(browserPage: Page, path: string, markdown: string): Promise<string> {
  let result = markdown;
  for (const [index, [block, source = '']] of [...markdown.matchAll(/^```mermaid\n(.*?)^```/gms)].entries()) {
    const name = `${basename(path, '.md')}-${index + 1}.svg`;
    writeFileSync(join(dirname(path), name), await browserPage.evaluate(render, source));
    const [, title = ''] = /accTitle: (.*)/.exec(source) ?? [];
    result = result.replace(block, () => `![${title}](./${name})`);
  }
  return result;
}

/** Runs in the browser. */
async function render(source: string): Promise<string> {
  const { mermaid } = globalThis as unknown as { mermaid: Mermaid };
  // An image has a size of its own, and cannot contain HTML.
  const size = { useMaxWidth: false };
  mermaid.initialize({
    theme: 'neutral',
    fontFamily: 'Arial, Helvetica, sans-serif',
    htmlLabels: false,
    flowchart: { ...size, wrappingWidth: 220 },
    sequence: { ...size, mirrorActors: false },
  });
  return (await mermaid.render('diagram', source)).svg;
}
