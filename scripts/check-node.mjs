// Checks the Node version. The build runs this first, and each entry point of a built package imports a copy (see
// complete-dist.mjs). It uses old syntax, because it must run on unsupported Node versions.
const versions = (typeof process === 'object' && process.versions) || {};
const [major, minor] = String(versions.node).split('.').map(Number);
// The Node version that Bun and Deno report does not reflect their features, so they are not checked.
if (!versions.bun && !versions.deno && (major < 26 || (major === 26 && minor < 15))) {
  const message = `Polder needs Node 26.15 or newer, and this is Node ${versions.node}. Install a newer one from https://nodejs.org.`;
  throw Object.assign(new Error(message), { code: 'UnsupportedNode' });
}
