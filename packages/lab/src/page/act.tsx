import type { JSX } from 'preact';
import { Icon, type IconName } from './icons.tsx';

export interface ActProps {
  readonly icon: IconName;
  readonly label: string;
  /** The keyboard shortcut, as in `KeyboardEvent.key`. */
  readonly shortcut: string;
  /** Additional CSS classes. With `idle`, the button stays in the layout but is disabled. */
  readonly look?: string;
  readonly onClick: () => void;
}

/** One of the large buttons under a caption. */
export function Act({ icon, label, shortcut, look = '', onClick }: ActProps): JSX.Element {
  return (
    <button
      type="button"
      class={`act ${look}`}
      aria-disabled={look === 'idle' || undefined}
      aria-keyshortcuts={shortcut}
      onClick={onClick}
    >
      <Icon name={icon} />
      <span>{label}</span>
      <kbd aria-hidden="true">{shortcut === 'Escape' ? 'Esc' : shortcut}</kbd>
    </button>
  );
}
