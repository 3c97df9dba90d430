/** The content of a saved report, and how it is embedded in the page. `polder hunt` writes the same format. */
import type { OpenedFile } from '../views/runs/opened-file.ts';
import type { ReplayedRun } from '../views/runs/replayed-run.ts';

export interface ReportContent {
  /** The report's subject: a replayed run (`told`), or another file such as a history or a log (`opened`). */
  readonly shown: { readonly told: ReplayedRun } | { readonly opened: OpenedFile };
  /** Suggested next steps, such as commands. */
  readonly hints: readonly string[];
  /** A link to the run in the lab, or empty. */
  readonly link: string;
}

/** The text in the template that is replaced by the content. */
const PLACEHOLDER = 'NOTHING</script>';

/**
 * Embeds the content in the template. The content is deflated and base64-encoded, so user text cannot close the script
 * element.
 */
export async function renderReport(template: string, content: ReportContent): Promise<string> {
  const stream = new Blob([JSON.stringify(content)]).stream().pipeThrough(new CompressionStream('deflate'));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  let text = '';
  for (const byte of bytes) text += String.fromCharCode(byte);
  return template.replace(PLACEHOLDER, () => `${btoa(text)}</script>`);
}

/** Returns the encoded content of a report page, or null if `page` is not a report. The page is never executed. */
export function extractEncodedContent(page: string): string | null {
  return /<script type="text\/plain" id="run">([^<]*)/.exec(page)?.[1] ?? null;
}

/** Decodes the content of a report. Returns null if the file is the empty template. */
export async function decodeContent(encoded: string): Promise<ReportContent | null> {
  if (`${encoded}</script>` === PLACEHOLDER) return null;
  const bytes = Uint8Array.from(atob(encoded), (character) => character.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate'));
  return JSON.parse(await new Response(stream).text());
}
