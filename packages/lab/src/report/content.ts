/** What the file of a run contains, and how it gets there. `polder hunt` writes the same. */
import type { Opened } from '../views/runs/opened.ts';
import type { Told } from '../views/runs/told.ts';

export interface ReportContent {
  /** A run that was played; or a file of another kind as the page shows it. */
  readonly shown: { readonly told: Told } | { readonly opened: Opened };
  /** Where one can go on, such as commands. */
  readonly hints: readonly string[];
  /** The run in the lab, or empty. */
  readonly link: string;
}

/** Stands in the template where the content belongs. */
const PLACE = 'NOTHING</script>';

/** The content is packed, so no text of people can end the script that contains it. */
export async function reportOf(template: string, content: ReportContent): Promise<string> {
  const stream = new Blob([JSON.stringify(content)]).stream().pipeThrough(new CompressionStream('deflate'));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  let text = '';
  for (const byte of bytes) text += String.fromCharCode(byte);
  return template.replace(PLACE, () => `${btoa(text)}</script>`);
}

/** Returns what `contentOf` unpacks, or null if the text is not the page of a run. The page itself is never run. */
export function packedIn(page: string): string | null {
  return /<script type="text\/plain" id="run">([^<]*)/.exec(page)?.[1] ?? null;
}

/** Returns null if the file is only the template. */
export async function contentOf(code: string): Promise<ReportContent | null> {
  if (`${code}</script>` === PLACE) return null;
  const bytes = Uint8Array.from(atob(code), (character) => character.charCodeAt(0));
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream('deflate'));
  return JSON.parse(await new Response(stream).text());
}
