/** Offers a file for download. */
export function download(name: string, content: Blob): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  // The delay gives the browser time to start the download.
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

/** Returns a file name that is valid on every system. */
export function toFileName(title: string, extension: string): string {
  const slug = title
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]+/gu, '-')
    .replace(/^-|-$/g, '')
    .replace(/^(.{20,50})-.*$/u, '$1');
  return `${slug === '' ? 'polder' : slug}.${extension}`;
}
