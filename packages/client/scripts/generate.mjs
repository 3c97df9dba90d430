// Generates the TypeScript codecs of the server's API into src/generated.
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const require = createRequire(import.meta.url);
const bufCli = join(dirname(require.resolve('@bufbuild/buf/package.json')), 'bin', 'buf');
const plugin = join(dirname(require.resolve('ts-proto/package.json')), 'protoc-gen-ts_proto');
// The server package defines the API, and publishes its .proto files as @polder/server/proto/*.
const protos = join(dirname(root), 'server', 'proto');
const out = join(root, 'src', 'generated');

const options = [
  'esModuleInterop=true',
  'importSuffix=.ts',
  'forceLong=bigint',
  'oneof=unions-value',
  'enumsAsLiterals=true',
  'useOptionals=none',
  'outputJsonMethods=false',
  'outputPartialMethods=false',
  'outputServices=none',
  'outputTypeAnnotations=false',
  'unrecognizedEnum=false',
  'removeEnumPrefix=false',
  'onlyTypes=false',
];
const template = {
  version: 'v2',
  plugins: [{ local: [process.execPath, plugin], out, opt: options }],
};

/**
 * Makes all fields of type `bytes` share one empty default value. Allocating a default per field took a third of the
 * decoding time of a large range response.
 */
function shareEmptyBytes(path) {
  const text = readFileSync(path, 'utf8');
  const rewrittenText = text.replaceAll('new Uint8Array(0)', 'NO_BYTES');
  if (rewrittenText !== text)
    writeFileSync(path, `${rewrittenText}\nconst NO_BYTES: Uint8Array = new Uint8Array(0);\n`);
}

rmSync(out, { recursive: true, force: true });
execFileSync(process.execPath, [bufCli, 'generate', protos, '--template', JSON.stringify(template)], {
  cwd: root,
  stdio: ['ignore', 'pipe', 'inherit'],
});
for (const file of readdirSync(out, { recursive: true })) {
  if (file.endsWith('.ts')) shareEmptyBytes(join(out, file));
}
