/**
 * Keyboard shortcuts. Pressing a key clicks the visible button with the matching `aria-keyshortcuts`, so every shortcut
 * has a button and no view needs its own key map.
 */
const KEY_NAMES: Readonly<Record<string, string>> = { ' ': 'Space' };

export function shortcutName({ key, shiftKey }: Pick<KeyboardEvent, 'key' | 'shiftKey'>): string {
  const name = KEY_NAMES[key] ?? (key.length === 1 ? key.toUpperCase() : key);
  return shiftKey && key.length > 1 ? `Shift+${name}` : name;
}

export function onKey(event: KeyboardEvent): void {
  if (event.ctrlKey || event.metaKey || event.altKey || event.defaultPrevented) return;
  const target = event.target instanceof Element ? event.target : null;
  if (target?.closest('input:not([type=radio], [type=range]), select, textarea, [contenteditable]')) return;
  const name = shortcutName(event);
  // Leave non-letter keys to a focused slider or radio button, which uses the arrow keys and Space.
  if (name.length > 1 && target?.closest('input')) return;
  // Space and Enter activate the focused button or link. Browsers do so for each repeat of a held Enter.
  if ((name === 'Space' || name === 'Enter') && target?.closest('button, a, summary, [role=button]')) {
    if (event.repeat && name === 'Enter') event.preventDefault();
    return;
  }
  const dialog = document.querySelector('dialog[open]');
  const buttons = (dialog ?? document).querySelectorAll<HTMLElement>(`[aria-keyshortcuts="${CSS.escape(name)}"]`);
  const button = [...buttons].find((each) => each.checkVisibility());
  if (button === undefined) return;
  event.preventDefault();
  // A held key acts once, except for the arrows, which step through time.
  if (!event.repeat || name.includes('Arrow')) button.click();
}
