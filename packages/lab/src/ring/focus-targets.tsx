/** Makes the messages of a paused picture reachable by keyboard. Loaded only with the views that select messages. */
import type { JSX } from 'preact';
import { type InFlightMessage, memberName } from '../run/scene.ts';
import type { MessageShape } from './shapes.ts';

interface FocusTargetsProps {
  readonly messages: readonly MessageShape[];
  readonly selectedId: string;
  readonly onMessageClick: (messageKey: string) => void;
}

/** Invisible buttons over the messages, because canvas content cannot be focused. */
export function FocusTargets({ messages, selectedId, onMessageClick }: FocusTargetsProps): JSX.Element {
  return (
    <>
      {messages.map(({ message, key, x, y }) => (
        <button
          key={key}
          type="button"
          class="grip"
          style={{ transform: `translate(${x}px, ${y}px)` }}
          aria-label={messageLabel(message)}
          aria-pressed={selectedId === key}
          onClick={() => onMessageClick(key)}
        />
      ))}
    </>
  );
}

/** Returns the screen reader label of a message. */
function messageLabel({ from, to, label, kind }: InFlightMessage): string {
  return `Message from ${memberName(from)} to ${memberName(to)}: ${label || kind}`;
}
