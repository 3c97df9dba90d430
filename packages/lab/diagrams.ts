/** Draws the manual's Mermaid blocks as SVG files, for the lab and for the website. */
import { renderMermaidSVG } from 'beautiful-mermaid';

const STYLE = { font: 'Arial', muted: '#3f3f46', line: '#71717a', border: '#a1a1aa', padding: 16 };

/** Returns a Markdown page with images in place of its diagrams. `save` gets the file name and the SVG of each. */
export function replaceDiagrams(pageName: string, markdown: string, save: (name: string, svg: string) => void): string {
  let count = 0;
  return markdown.replace(/^```mermaid\r?\n(.*?)^```/gms, (_, source: string) => {
    const [titleLine = '', title = ''] = /accTitle: (.*)/.exec(source) ?? [];
    const name = `${pageName}-${++count}.svg`;
    // The library would load its font from the web.
    save(name, renderMermaidSVG(source.replace(titleLine, ''), STYLE).replace(/@import .*/g, ''));
    return `![${title}](./${name})`;
  });
}
