/** The oracle for pictures: what a visitor sees of a scene, and whether that includes what a caption names. */
import type { RunPair } from '../../src/comparison/difference.ts';
import type { Size } from '../../src/page/size.ts';
import { computeLayout } from '../../src/ring/layout.ts';
import { NARROW_CELL_HEIGHT, type RingShapes, ringShapes } from '../../src/ring/shapes.ts';
import type { Scene } from '../../src/run/scene.ts';

/** The size of each of two compared pictures, in windows that are 1280, 390 and 360 pixels wide. */
export const COMPARED_SIZES = [
  { width: 360, height: 450 },
  { width: 352, height: 302 },
  { width: 322, height: 302 },
] as const;

export function drawScene(scene: Scene, size: Size): RingShapes {
  const hasStates = scene.members.some(({ state }) => state !== undefined);
  return ringShapes(scene, computeLayout(scene.members.length, size, scene.clients !== undefined, hasStates));
}

/** Returns the words and styles of a drawing. Timers, dots and positions are left out, because nobody compares them. */
function listVisible({ replicas, clients, messages }: RingShapes): string[] {
  return [
    ...replicas.map(({ name, style, term, cells }) =>
      [name, style, term, ...cells.map((cell) => `${cell.text} ${cell.style}`)].join(),
    ),
    ...clients.map(({ name, bubble }) => `${name}: ${bubble?.text}`),
    ...listLabels(messages),
  ];
}

/** Returns the legible labels, such as `AD yes` for a vote from A to D. */
function listLabels(messages: RingShapes['messages']): string[] {
  return messages
    .filter(({ label, opacity }) => label !== '' && opacity > 0.5)
    .map(({ message: { from, to }, label }) => `${String.fromCharCode(64 + from, 64 + to)} ${label}`);
}

/** Returns the entries, terms and ballots that a caption names, and that the drawing of the scene leaves out. */
export function listUndrawn(caption: string, scene: Scene, size: Size): string[] {
  const { replicas } = drawScene(scene, size);
  const writes = (caption.match(/[xy]\s=\s\d+/g) ?? []).map((write) => write.replaceAll(/\s/g, ''));
  const countCopies = (write: string): number => (caption.includes('a second time') && write === writes[0] ? 2 : 1);
  const hiddenEntries = replicas.flatMap(({ id, name, cells }) =>
    writes
      .filter(
        (write) =>
          cells.filter(({ text }) => text.split(' ')[0] === write).length <
          Math.min(countCopies(write), scene.members[id - 1]?.log.filter(({ text }) => text === write).length ?? 0),
      )
      .map((write) => `${write} at ${name}`),
  );
  const hasTerms = !/\b(term|ballot) \d/.test(caption) || replicas.every(({ term }) => term !== '');
  return [...hiddenEntries, ...(hasTerms ? [] : ['the terms'])];
}

/** Returns what is wrong with the two drawings under the sentence about their difference. */
export function listComparisonFaults(sentence: string, scenes: RunPair<Scene>, size: Size): string[] {
  const [, preposition, actor, ...verbPhrases] =
    /^(\w+) the rule, (\w+) (.+); \w+ the rule, it (.+)\.$/.exec(sentence) ?? [];
  const inOrder =
    preposition === 'With' ? [scenes.withRule, scenes.withoutRule] : [scenes.withoutRule, scenes.withRule];
  const faults = inOrder.flatMap((scene, i) => {
    const [, word = 'yes', receiver] = /^(?:votes for|says “(.+)” to) ([A-Z])$/.exec(verbPhrases[i] ?? '') ?? [];
    const label = `${actor}${receiver} ${word}`;
    const isLabelMissing = receiver !== undefined && !listLabels(drawScene(scene, size).messages).includes(label);
    return [...listUndrawn(sentence, scene, size), ...(isLabelMissing ? [label] : [])].map((each) => `lacks ${each}`);
  });
  const [first, second] = inOrder.map((scene) => listVisible(drawScene(scene, size)).join('\n'));
  return first === second ? [...faults, 'the drawings are identical'] : faults;
}

/** An entry beside the first replica looks like its neighbour's if it is nearer than this to that neighbour's halo. */
const MIN_CLEARANCE = 4;

/** Returns the log entries of a narrow drawing that touch a replica's halo or a client, or lie beyond the edge. */
export function listCoveredEntries(scene: Scene, size: Size): string[] {
  const { replicas, clients, layout } = drawScene(scene, size);
  return replicas.flatMap(({ name, side, cells }) =>
    cells
      .filter(({ style }) => style !== 'ellipsis')
      .flatMap(({ x, y, width, text }) => {
        // A narrow picture draws each box 6 pixels above its `y`.
        const gapX = (toX: number): number => Math.max(0, x - toX, toX - x - width);
        const gapY = (toY: number): number => Math.max(0, y - 6 - toY, toY - (y - 6) - NARROW_CELL_HEIGHT);
        return [
          ...replicas.filter(
            (each) =>
              Math.hypot(gapX(each.x), gapY(each.y)) <
              layout.haloRadius + (each.name === name || side === 'below' ? -1 : MIN_CLEARANCE),
          ),
          ...clients.filter((each) => Math.max(gapX(each.x), gapY(each.y)) < each.halfWidth),
          ...(x < 0 || x + width > size.width ? [{ name: 'the edge' }] : []),
        ].map((cover) => `${cover.name} covers ${text} at ${name}`);
      }),
  );
}
