/** Renders replica names inside sentences. Hovering over a name dims the other replicas. */
import { signal } from '@preact/signals';
import type { JSX } from 'preact';
import { memberName, nameIn, type Scene } from '../run/scene.ts';
import { memberStyle } from './shapes.ts';

/** A sentence, as a list of strings and member IDs. Each ID is rendered as that member's name. */
export type SentenceParts = readonly (string | number)[];

/** Returns a sentence as plain text. */
export function toPlainText(parts: SentenceParts): string {
  return parts.map((part) => (typeof part === 'number' ? memberName(part) : part)).join('');
}

/** The replica whose name is hovered, or 0. */
export const hoveredMember = signal(0);

export function Sentence({ parts, scene }: { readonly parts: SentenceParts; readonly scene: Scene }): JSX.Element {
  return (
    <>
      {parts.map((part, i) => {
        if (typeof part === 'string')
          return typeof parts[i - 1] === 'number' ? part.replace(LEADING_PUNCTUATION, '') : part;
        const nextPart = parts[i + 1];
        const [punctuation = ''] = typeof nextPart === 'string' ? (LEADING_PUNCTUATION.exec(nextPart) ?? []) : [];
        // Keeps punctuation with the name, so that a line never begins with a comma.
        return (
          <span key={`${i}:${part}`} class="unbroken">
            <Name member={part} scene={scene} />
            {punctuation}
          </span>
        );
      })}
    </>
  );
}

const LEADING_PUNCTUATION = /^[.,:;?!]+/;

function Name({ member, scene }: { readonly member: number; readonly scene: Scene }): JSX.Element {
  const sceneMember = scene.members.find(({ id }) => id === member);
  const appearance = sceneMember === undefined ? 'follower' : memberStyle(sceneMember);
  return (
    <span
      class={`who ${appearance}`}
      onPointerEnter={() => (hoveredMember.value = member)}
      onPointerLeave={() => (hoveredMember.value = 0)}
    >
      {nameIn(scene, member)}
    </span>
  );
}
