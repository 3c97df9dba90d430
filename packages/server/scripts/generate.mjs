// Generates the descriptors for gRPC reflection from the files in proto/.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const require = createRequire(import.meta.url);
const bufCliPath = join(dirname(require.resolve('@bufbuild/buf/package.json')), 'bin', 'buf');
const outputDirectory = join(root, 'src', 'generated');

function runBuf(...args) {
  return execFileSync(process.execPath, [bufCliPath, ...args], { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] });
}

function listSymbols(file) {
  const symbols = [];
  const prefix = file.package === '' ? '' : `${file.package}.`;
  const visit = (scope, message) => {
    const name = `${scope}${message.name}`;
    symbols.push(name, ...message.field.map((field) => `${name}.${field.name}`));
    symbols.push(...message.enumType.map((each) => `${name}.${each.name}`));
    for (const nested of message.nestedType) visit(`${name}.`, nested);
  };
  for (const message of file.messageType) visit(prefix, message);
  symbols.push(...file.enumType.map((each) => `${prefix}${each.name}`));
  for (const service of file.service) {
    const name = `${prefix}${service.name}`;
    symbols.push(name, ...service.method.map((method) => `${name}.${method.name}`));
  }
  return symbols;
}

rmSync(outputDirectory, { recursive: true, force: true });
mkdirSync(outputDirectory, { recursive: true });

// On Windows, the `buf` CLI cannot write to a pipe, so the descriptors go through a file.
const tempDirectory = mkdtempSync(join(tmpdir(), 'polder-generate-'));
try {
  const target = join(tempDirectory, 'descriptors.binpb');
  runBuf('build', 'proto', '--as-file-descriptor-set', '-o', target);
  const descriptorSet = fromBinary(FileDescriptorSetSchema, readFileSync(target));
  const files = descriptorSet.file.map((file) => ({
    name: file.name,
    dependencies: file.dependency,
    services: file.service.map((service) => `${file.package}.${service.name}`),
    symbols: listSymbols(file),
    base64: Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64'),
  }));
  const type = '{ name: string; dependencies: string[]; services: string[]; symbols: string[]; base64: string }[]';
  writeFileSync(
    join(outputDirectory, 'descriptors.ts'),
    `/** Descriptors for gRPC reflection. Generated. */\nexport const descriptors: ${type} = ${JSON.stringify(files, null, 2)};\n`,
  );
} finally {
  rmSync(tempDirectory, { recursive: true, force: true });
}
