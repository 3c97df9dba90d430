/** Merges V8 CPU profiles, and produces an SVG flame graph and a list of the hottest functions. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { escapeMarkup } from '@polder/core/clocks';

interface ProfileNode {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number };
  readonly children?: readonly number[];
}

interface CpuProfile {
  readonly nodes: readonly ProfileNode[];
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

export interface Frame {
  readonly name: string;
  selfUs: number;
  totalUs: number;
  readonly children: Map<string, Frame>;
}

const WIDTH = 1_200;
const ROW_HEIGHT = 16;
/** Minimum box widths, tried in order until the file is small enough. */
const MIN_WIDTHS = [0.4, 0.8, 1.5, 3, 6, 12];
const COLORS = ['#e8853d', '#e9a23b', '#dc6b3f', '#eab54d', '#d9783a'];

/** Merges the profiles of several processes, without idle time and the profiler's own time. */
export function readProfiles(directory: string): Frame {
  const root = newFrame('all');
  for (const name of readdirSync(directory)) {
    if (!name.endsWith('.cpuprofile')) continue;
    merge(root, JSON.parse(readFileSync(join(directory, name), 'utf8')) as CpuProfile);
  }
  computeTotals(root);
  return root;
}

function merge(root: Frame, profile: CpuProfile): void {
  const selfUs = new Map<number, number>();
  profile.samples.forEach((id, i) => {
    selfUs.set(id, (selfUs.get(id) ?? 0) + (profile.timeDeltas[i] ?? 0));
  });
  const byId = new Map(profile.nodes.map((node) => [node.id, node]));
  const walk = (node: ProfileNode, frame: Frame): void => {
    frame.selfUs += selfUs.get(node.id) ?? 0;
    for (const id of node.children ?? []) {
      const child = byId.get(id);
      if (child === undefined || isIdleOrProfiler(child)) continue;
      walk(child, getOrAddChild(frame, formatFrameName(child)));
    }
  };
  const [rootNode] = profile.nodes;
  if (rootNode !== undefined) walk(rootNode, root);
}

function isIdleOrProfiler({ callFrame: { functionName, url } }: ProfileNode): boolean {
  return functionName === '(idle)' || url === 'node:inspector' || url.endsWith('/recording.ts');
}

function formatFrameName({ callFrame: { functionName, url, lineNumber } }: ProfileNode): string {
  const file = url.slice(url.lastIndexOf('/') + 1);
  return `${functionName === '' ? '(anonymous)' : functionName}${file === '' ? '' : ` ${file}:${lineNumber + 1}`}`;
}

function newFrame(name: string): Frame {
  return { name, selfUs: 0, totalUs: 0, children: new Map() };
}

function getOrAddChild(frame: Frame, name: string): Frame {
  const existing = frame.children.get(name);
  if (existing !== undefined) return existing;
  const child = newFrame(name);
  frame.children.set(name, child);
  return child;
}

function computeTotals(frame: Frame): number {
  frame.totalUs = frame.selfUs;
  for (const child of frame.children.values()) frame.totalUs += computeTotals(child);
  return frame.totalUs;
}

/** Returns each function's self time, summed across all callers, in descending order. */
export function selfTimes(root: Frame): { name: string; selfUs: number }[] {
  const times = new Map<string, number>();
  const walk = (frame: Frame): void => {
    times.set(frame.name, (times.get(frame.name) ?? 0) + frame.selfUs);
    for (const child of frame.children.values()) walk(child);
  };
  walk(root);
  return [...times].map(([name, selfUs]) => ({ name, selfUs })).sort((a, b) => b.selfUs - a.selfUs);
}

/** Draws the most detailed flame graph that fits into `maxBytes`. */
export function drawFlameGraphWithin(maxBytes: number, root: Frame, title: string): string {
  let svg = '';
  for (const minWidth of MIN_WIDTHS) {
    svg = drawFlameGraph(root, title, minWidth);
    if (Buffer.byteLength(svg) <= maxBytes) break;
  }
  return svg;
}

function drawFlameGraph(root: Frame, title: string, minWidth: number): string {
  const boxes: string[] = [];
  let maxDepth = 0;
  const draw = (frame: Frame, x: number, depth: number): void => {
    const width = (frame.totalUs / root.totalUs) * WIDTH;
    if (width < minWidth) return;
    maxDepth = Math.max(maxDepth, depth);
    boxes.push(drawBox(frame, root, x, depth, width));
    let childX = x;
    for (const child of [...frame.children.values()].sort((a, b) => b.totalUs - a.totalUs)) {
      draw(child, childX, depth + 1);
      childX += (child.totalUs / root.totalUs) * WIDTH;
    }
  };
  draw(root, 0, 0);
  const height = (maxDepth + 3) * ROW_HEIGHT;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" font-family="monospace" font-size="10">`,
    `<text x="4" y="12" fill="#808080">${escapeMarkup(title)}</text>`,
    ...boxes,
    '</svg>\n',
  ].join('\n');
}

function drawBox(frame: Frame, root: Frame, x: number, depth: number, width: number): string {
  const y = (depth + 1) * ROW_HEIGHT + 4;
  const percent = ((frame.totalUs / root.totalUs) * 100).toFixed(1);
  const maxCharacters = Math.floor(width / 6.2) - 1;
  const label =
    maxCharacters < 3
      ? ''
      : `<text x="${(x + 2).toFixed(1)}" y="${y + 11}">${escapeMarkup(frame.name.slice(0, maxCharacters))}</text>`;
  const color = COLORS[(frame.name.length + depth) % COLORS.length];
  return `<g><title>${escapeMarkup(frame.name)}: ${percent} %</title><rect x="${x.toFixed(1)}" y="${y}" width="${Math.max(0.2, width - 0.3).toFixed(1)}" height="${ROW_HEIGHT - 1}" fill="${color}"/>${label}</g>`;
}
