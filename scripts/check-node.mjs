// The build runs this first, and each entry point of a built package imports a copy of it (see complete-dist.mjs).
// Its syntax is old, because it must run on a Node that can run nothing else of Polder.
const versions = (typeof process === 'object' && process.versions) || {};
const [major, minor] = String(versions.node).split('.').map(Number);
// Bun and Deno report a Node version that says little about what they support.
if (!versions.bun && !versions.deno && (major < 22 || (major === 22 && minor < 12))) {
  const message = `Polder needs Node 22.12 or newer, and this is Node ${versions.node}. Install a newer one from https://nodejs.org.`;
  throw Object.assign(new Error(message), { code: 'UnsupportedNode' });
}
