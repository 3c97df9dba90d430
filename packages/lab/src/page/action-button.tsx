import type { JSX } from 'preact';
import { Icon, type IconName } from './icons.tsx';

export interface ActionButtonProps {
  readonly icon: IconName;
  readonly label: string;
  /** The keyboard shortcut, as in `KeyboardEvent.key`. */
  readonly shortcut: string;
  /** Additional CSS classes. The class `idle` disables the button but keeps it in the layout. */
  readonly extraClasses?: string;
  readonly onClick: () => void;
}

/** One of the large buttons under a caption. */
export function ActionButton({ icon, label, shortcut, extraClasses = '', onClick }: ActionButtonProps): JSX.Element {
  return (
    <button
      type="button"
      class={`act ${extraClasses}`}
      aria-disabled={extraClasses === 'idle' || undefined}
      aria-keyshortcuts={shortcut}
      onClick={onClick}
    >
      <Icon name={icon} />
      <span>{label}</span>
      <kbd aria-hidden="true">{shortcut === 'Escape' ? 'Esc' : shortcut}</kbd>
    </button>
  );
}
