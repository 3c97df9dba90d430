/** Builds `dist/report.html`: a self-contained page in which the lab and `polder hunt` embed a recorded run. */
import { createHash } from 'node:crypto';
import { defineConfig, type Plugin } from 'vite';
import page from './vite.config.ts';

export default defineConfig({
  ...page,
  plugins: [singleFilePlugin()],
  build: {
    ...page.build,
    cssCodeSplit: false,
    rolldownOptions: { ...page.build?.rolldownOptions, input: 'report.html', output: { codeSplitting: false } },
  },
});

/**
 * Inlines scripts and styles into the page, and adds a Content-Security-Policy that allows only this inline content.
 */
function singleFilePlugin(): Plugin {
  return {
    name: 'in-one-file',
    enforce: 'post',
    generateBundle(_, bundle) {
      let [script, style] = ['', ''];
      for (const [name, file] of Object.entries(bundle)) {
        if (file.type === 'chunk') script += file.code.replaceAll('</script', '<\\/script');
        else if (name.endsWith('.css')) style += String(file.source);
        if (!name.endsWith('.html')) delete bundle[name];
      }
      const html = bundle['report.html'];
      if (html?.type !== 'asset') throw new Error('The bundle does not contain report.html.');
      const policy = `default-src 'none'; script-src '${cspHash(script)}'; style-src '${cspHash(style)}'; base-uri 'none'; form-action 'none'`;
      const head = `<meta http-equiv="Content-Security-Policy" content="${policy}">\n    <style>${style}</style>`;
      html.source = String(html.source)
        .replace(/\s*<(script type="module"|link rel="stylesheet")[^>]*>(<\/script>)?/g, '')
        .replace('<title>', () => `${head}\n    <title>`)
        .replace('</body>', () => `  <script type="module">${script}</script>\n  </body>`);
    },
  };
}

function cspHash(text: string): string {
  return `sha256-${createHash('sha256').update(text).digest('base64')}`;
}
