/** Exports the current view as an SVG or PNG image. */

import { setupTitle } from '../run/setup.ts';
import type { RunStore } from '../run/store.ts';
import { currentLink, fileViewer } from '../views/runs/open-files.ts';
import { download, toFileName } from './download.ts';
import { paintSvg } from './paint-svg.ts';
import { renderPicture } from './picture.ts';
import { shareableLink } from './shareable-link.ts';

/** Images are exported at double resolution, so that they print sharply. */
const PIXEL_RATIO = 2;

export interface ViewToSave {
  readonly id: string;
  readonly name: string;
  /** Whether the view displays the current simulation run. */
  readonly hasRun: boolean;
}

export async function savePicture(run: RunStore, view: ViewToSave, format: 'svg' | 'png'): Promise<void> {
  const stage = document.querySelector('.stage');
  if (stage === null) return;
  const heading = document.querySelector<HTMLElement>('.words h1')?.innerText.replace(/\s+/g, ' ').trim() ?? '';
  const title = heading === '' ? view.name : heading;
  const address = view.id === 'runs' ? await currentLink() : view.id === 'live' ? '' : run.toUrlFragment(view.id);
  const picture = renderPicture(stage, { title, description: describeView(run, view), link: shareableLink(address) });
  const name = toFileName(title, format);
  if (format === 'svg') {
    const text = new XMLSerializer().serializeToString(picture);
    return download(name, new Blob([text], { type: 'image/svg+xml' }));
  }
  const blob = await new Promise<Blob | null>((resolve) => paintSvg(picture, PIXEL_RATIO).toBlob(resolve, 'image/png'));
  if (blob === null)
    throw new Error('The picture is too large for this browser. Make the window smaller, or save it as SVG.');
  download(name, blob);
}

function describeView(run: RunStore, { id, name, hasRun }: ViewToSave): string {
  if (id === 'runs') return `Polder lab: ${fileViewer.openedFile.peek()?.name ?? name}`;
  // A lesson with a custom illustration does not display the simulation run.
  if (!hasRun || (id === 'lessons' && document.querySelector('.stage .ring') === null)) return `Polder lab, ${name}`;
  const { setup, recording, atUs } = run;
  return `Polder lab: ${setupTitle(setup.value)}, ${recording?.memberCount ?? 0} replicas, seed ${setup.value.seed}, after ${(atUs.value / 1e6).toFixed(3)} s`;
}
