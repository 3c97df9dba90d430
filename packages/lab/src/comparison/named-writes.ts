/** Marks the log entries that a caption is about. Loaded with the lessons or the zoo. */
import { type SentenceParts, toPlainText } from '../ring/names.tsx';
import type { LogEntry } from '../run/recording.ts';
import { type Scene, type SceneEntry, termName } from '../run/scene.ts';

/** Returns the writes that a caption names, as log entries spell them: `x=1`. */
export function listNamedWrites(caption: SentenceParts): string[] {
  return (toPlainText(caption).match(/\b[a-z]\s=\s\d+/g) ?? []).map((write) => write.replaceAll(/\s/g, ''));
}

/**
 * Marks the writes that a caption names, so that a shortened log leaves out other entries. Of a repeated write, the
 * newest copy is marked. So is the copy before it if the caption names that write first, as its subject.
 */
export function markNamedWrites(scene: Scene, caption: SentenceParts): Scene {
  const writes = listNamedWrites(caption);
  return mapEntries(scene, (entry, i, log) =>
    writes.includes(entry.text) &&
    log.slice(i).filter(({ text }) => text === entry.text).length <= (entry.text === writes[0] ? 2 : 1)
      ? { ...entry, isNamed: true }
      : entry,
  );
}

/** Marks the copies of a write, such as `x=1`, as lost. An empty `text` marks nothing, not even a no-op. */
export function markLost(scene: Scene, text: string, onlyMember?: number): Scene {
  if (text === '') return scene;
  const mark = (entry: SceneEntry): SceneEntry => (entry.text === text ? { ...entry, isLost: true } : entry);
  const members = scene.members.map((member) =>
    member.id === (onlyMember ?? member.id) ? { ...member, log: member.log.map(mark) } : member,
  );
  return { ...scene, members };
}

/** Abbreviates a term or ballot, as in `t2` or `b7`. */
export function formatTerm(scene: Scene, term: number): string {
  return `${termName(scene)[0]}${term}`;
}

/** Draws the selected entries with their term or ballot, such as `x=1 t2` or `x=1 b7`. */
export function showEntryTerms(scene: Scene, isSelected: (entry: LogEntry) => boolean): Scene {
  const toLabel = ({ text, term }: LogEntry): string => `${text} ${formatTerm(scene, term)}`.trim();
  return mapEntries(scene, (entry) => (isSelected(entry) ? { ...entry, isNamed: true, label: toLabel(entry) } : entry));
}

function mapEntries(
  scene: Scene,
  transform: (entry: SceneEntry, i: number, log: readonly SceneEntry[]) => SceneEntry,
): Scene {
  return { ...scene, members: scene.members.map((member) => ({ ...member, log: member.log.map(transform) })) };
}
