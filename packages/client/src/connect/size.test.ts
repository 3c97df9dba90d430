import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { type Plugin, rolldown } from 'rolldown';
import { expect, it } from 'vitest';

/** Excludes the modules that are imported lazily. */
const excludeLazyImports: Plugin = {
  name: 'on demand',
  resolveId: (id, _importer, { kind }) => (kind === 'dynamic-import' ? { id, external: true } : null),
};

it('the bundle of `connect` is at most 48.5 kB, minified and compressed', async () => {
  const input = fileURLToPath(new URL('./connect.ts', import.meta.url));
  const bundle = await rolldown({ input, platform: 'node', plugins: [excludeLazyImports] });
  const { output } = await bundle.generate({ minify: true });
  const code = output.map((file) => (file.type === 'chunk' ? file.code : '')).join('');
  expect(gzipSync(code).length).toBeLessThan(48_500);
});
