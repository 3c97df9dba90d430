/** Shows the dialogs, which are loaded on demand with their styles. */
import './dialog.css';
import { type JSX, render } from 'preact';

const container = document.body.appendChild(document.createElement('div'));

export function showDialog(dialog: JSX.Element): void {
  render(dialog, container);
}

export function closeDialog(): void {
  render(null, container);
}

// A dialog belongs to the view in which it was opened.
addEventListener('hashchange', closeDialog);
