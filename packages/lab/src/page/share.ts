/** Shares a link: phones open their share sheet, and other devices copy the link to the clipboard. */
import type { RunStore } from '../run/store.ts';
import { isLocal, shareableLink } from '../save/shareable-link.ts';

/** Whether to use the native share sheet. Desktop browsers have one too, but their users expect the clipboard. */
export function hasShareSheet(): boolean {
  return 'share' in navigator && matchMedia('(pointer: coarse)').matches;
}

/**
 * Shares a link to `address`, preceded by `text`. Returns whether the text and link were copied to the clipboard. Call
 * this directly from a click handler, because browsers require a user gesture.
 */
export async function share(run: RunStore, address: string, text = ''): Promise<boolean> {
  const url = shareableLink(address);
  if (isLocal(url))
    run.errorMessage.value = 'This link opens only on this computer. To send what you see, save it as a file.';
  if (hasShareSheet()) {
    try {
      await navigator.share({ url, ...(text === '' ? {} : { text }) });
      return false;
    } catch (error) {
      // `AbortError` means that the user dismissed the sheet. After any other error, the clipboard may still work.
      if (error instanceof DOMException && error.name === 'AbortError') return false;
    }
  }
  try {
    await navigator.clipboard.writeText(`${text} ${url}`.trim());
    return true;
  } catch {
    // The clipboard is only available in secure contexts: on localhost or with HTTPS.
    run.errorMessage.value = `This browser blocks access to the clipboard. The link is ${url}`;
    return false;
  }
}
