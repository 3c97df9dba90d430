/** Builds the page into `dist/`, as static files that work under any base path. */
import { rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, defineConfig, type Plugin, type Rolldown } from 'vite';
import { renderManual } from './manual-pages.ts';
import { githubPagesUrl, renderPages } from './src/site/pages.ts';

const folder = fileURLToPath(new URL('.', import.meta.url));

/**
 * Modules to keep out of the startup chunk: the workers' entry points and the files of the static lesson pages. They
 * must not load the whole lab.
 */
const SEPARATE_MODULES = /worker\.ts$|[\\/]site[\\/]forward\.ts$|\.(html|css)$/;

/**
 * Bundles the startup modules of the page or a worker into one chunk. By default they would be split by importer,
 * and many small chunks compress worse.
 */
const codeSplitting = {
  groups: [{ name: 'startup', test: (id: string) => !SEPARATE_MODULES.test(id), tags: ['$initial' as const] }],
};

const rolldownOptions = {
  // Turn off the bundler's timing report. On a busy machine, every build would trigger it.
  checks: { bundlerTimings: false },
  output: { codeSplitting },
};

export default defineConfig({
  root: folder,
  base: './',
  build: {
    target: 'es2023',
    // TypeScript keeps its build info in dist/ too, so only the page's own files are replaced.
    emptyOutDir: false,
    assetsInlineLimit: 0,
    // The list of every view's chunks would be part of the first load. Without it, a view takes a round trip longer.
    modulePreload: false,
    rolldownOptions: {
      ...rolldownOptions,
      // Short names, because the first load lists the files of all views.
      output: {
        codeSplitting,
        assetFileNames: 'assets/[hash:6][extname]',
        chunkFileNames: 'assets/[name]-[hash:6].js',
      },
      input: { index: 'index.html', lesson: 'lessons/index.html' },
    },
  },
  worker: {
    format: 'es',
    rolldownOptions,
  },
  plugins: [
    {
      name: 'allow-styles-of-the-development-server',
      apply: 'serve',
      transformIndexHtml: (html) => html.replace(/<meta http-equiv="Content-Security-Policy"[^>]*>/, ''),
    },
    {
      name: 'remove-old-files',
      apply: 'build',
      buildStart() {
        for (const name of ['assets', 'docs', 'lessons', 'sitemap.xml'])
          rmSync(`${folder}/dist/${name}`, { recursive: true, force: true });
      },
    },
    staticPagesPlugin(),
  ],
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
});

/** Renders the two HTML templates, generating a page for each lesson. */
function staticPagesPlugin(): Plugin {
  return {
    name: 'plain-pages',
    enforce: 'post',
    async generateBundle(_, bundle) {
      const [lab, lesson] = [bundle['index.html'], bundle['lessons/index.html']];
      if (lab?.type !== 'asset' || lesson?.type !== 'asset') throw new Error('The bundle lacks an HTML template.');
      const templates = { lab: String(lab.source), lesson: String(lesson.source) };
      const publicUrl = githubPagesUrl(process.env['GITHUB_REPOSITORY']);
      const manual =
        publicUrl === null
          ? [...renderManual(templates.lesson, `${folder}../../docs`), ...(await bundleManualSearch())]
          : [];
      for (const [fileName, source] of [...renderPages(templates, publicUrl), ...manual]) {
        const existingAsset = bundle[fileName];
        if (existingAsset?.type === 'asset') existingAsset.source = source;
        else this.emitFile({ type: 'asset', fileName, source });
      }
    },
  };
}

/** Bundles the manual's search by itself, so that it shares no chunk with the lab. Returns the files by path. */
async function bundleManualSearch(): Promise<[string, string | Uint8Array][]> {
  const { output } = (await build({
    configFile: false,
    root: folder,
    base: './',
    logLevel: 'warn',
    build: {
      target: 'es2023',
      write: false,
      modulePreload: false,
      license: { fileName: 'docs/LICENSES.txt' },
      rolldownOptions: {
        checks: rolldownOptions.checks,
        input: fileURLToPath(new URL('./src/site/manual-search.ts', import.meta.url)),
        output: { entryFileNames: 'docs/search.js' },
      },
    },
  })) as Rolldown.RolldownOutput;
  return output.map((file) => [file.fileName, file.type === 'chunk' ? file.code : file.source]);
}
