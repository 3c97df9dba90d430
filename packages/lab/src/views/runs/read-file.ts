/** Files are decoded into one string, and V8 limits strings to 2^29 - 24 characters. */
const MAX_BYTES = 500_000_000;

/** Reads a file that the user has chosen. Its errors are messages for the user. */
export async function readChosenFile(file: File): Promise<Uint8Array> {
  if (file.size > MAX_BYTES) {
    const sizes = `${Math.ceil(file.size / 1e6)} MB, and the page opens at most ${MAX_BYTES / 1e6} MB`;
    throw new Error(`${file.name} is too large: it has ${sizes}. Open a part of it.`);
  }
  const bytes = await file.arrayBuffer().catch((cause: unknown) => {
    throw new Error(`${file.name} cannot be read. Choose a file, not a folder.`, { cause });
  });
  return new Uint8Array(bytes);
}
