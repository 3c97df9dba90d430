/** Accepts files dropped anywhere on the page. Returns a function that removes the listeners. */
export function listenForFileDrops(onFile: (file: File) => void): () => void {
  const { classList } = document.body;
  const controller = new AbortController();
  const listen = (type: 'dragover' | 'dragleave' | 'drop', listener: (event: DragEvent) => void): void => {
    addEventListener(type, listener, { signal: controller.signal });
  };
  listen('dragover', (event) => {
    if (event.dataTransfer?.types.includes('Files') !== true) return;
    event.preventDefault();
    classList.add('takes-file');
  });
  listen('dragleave', ({ relatedTarget }) => {
    if (relatedTarget === null) classList.remove('takes-file');
  });
  listen('drop', (event) => {
    const [file] = event.dataTransfer?.files ?? [];
    if (file === undefined) return;
    event.preventDefault();
    classList.remove('takes-file');
    onFile(file);
  });
  return () => controller.abort();
}
