import { existsSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { extractTestTitles, listRepositoryPaths, mentionsId, readRepoFile, root } from '@polder/test-support/tree';
import { describe, expect, test } from 'vitest';

const repoPaths = listRepositoryPaths();
const sources = repoPaths.filter((path) => /\.(ts|mjs|js)$/.test(path));
const testFiles = sources.filter((path) => path.endsWith('.test.ts'));
const allTitles = testFiles.flatMap((path) => extractTestTitles(readRepoFile(path)));

/**
 * Returns the modules that a file refers to by relative path. This includes imports, and URLs passed to a bundler or a
 * child process.
 */
function listRelativeImports(path: string): string[] {
  const specifiers = readRepoFile(path).matchAll(
    /\b(?:from |import |(?:import|require|URL)\(\s*)'(\.\.?\/[^']+\.(?:tsx?|[cm]?js))'/g,
  );
  return [...specifiers].map(([, specifier = '']) => posix.join(posix.dirname(path), specifier));
}

describe('the source tree', () => {
  test('no folder has a generic name such as utils', () => {
    expect(repoPaths.filter((path) => /(^|\/)(utils?|helpers?|common|misc)\/$/.test(path))).toEqual([]);
  });

  test('every package has a licence and a README, which npm publishes with it', () => {
    const packages = repoPaths.filter((path) => /^packages\/[^/]+\/package\.json$/.test(path)).map(dirname);
    const requiredFiles = packages.flatMap((folder) => [`${folder}/LICENSE`, `${folder}/README.md`]);
    expect(requiredFiles.filter((path) => !repoPaths.includes(path))).toEqual([]);
  });

  test('file names are kebab-case', () => {
    expect(sources.map((path) => path.split('/').at(-1) ?? '').filter((name) => /[A-Z_ ]/.test(name))).toEqual([]);
  });

  const packageSources = repoPaths.filter((path) => /^packages\/[^/]+\/src\/.*(?<!\.test)\.tsx?$/.test(path));

  test('no name is kept as deprecated', () => {
    expect(packageSources.filter((path) => readRepoFile(path).includes('@deprecated'))).toEqual([]);
  });

  test('only old formats, SQL migrations and the branches for a rolling upgrade name an earlier release', () => {
    const releaseNumber = /(?<![\w.])0\.[1-9]\d?\.\d+(?!\.?\d)/;
    // The oldest versions of the ORMs are no releases of Polder.
    const others = packageSources.filter((path) => !/\/(old-formats|migrations|orm)\/|\/release\.ts$/.test(path));
    const readUnmarked = (path: string) => readRepoFile(path).replace(/\/\/ Until \d+\.\d+: .*/g, '');
    expect(others.filter((path) => releaseNumber.test(readUnmarked(path)))).toEqual([]);
  });

  test('no branch for a rolling upgrade outlives the version in its mark', () => {
    const { version } = JSON.parse(readRepoFile('package.json'));
    const isReached = (mark: string) => mark.localeCompare(version, 'en', { numeric: true }) <= 0;
    const hasExpired = (path: string) =>
      [...readRepoFile(path).matchAll(/\/\/ Until (\d+\.\d+): /g)].some(([, mark]) => isReached(mark));
    expect(packageSources.filter(hasExpired)).toEqual([]);
  });

  test('no source says "the previous release" without naming it', () => {
    expect(packageSources.filter((path) => /the previous release/i.test(readRepoFile(path)))).toEqual([]);
  });

  test("a package's src holds no test support", () => {
    expect(packageSources.filter((path) => /\.(test-support|fixture)\./.test(path))).toEqual([]);
  });

  test('no test uses .skip, .todo or .only', () => {
    const skipOrOnly = /\b(?:test|it|describe)\.(?:only|skip|todo)\(/;
    expect(
      testFiles.filter((path) => path !== 'test/repository/tidy.test.ts' && skipOrOnly.test(readRepoFile(path))),
    ).toEqual([]);
  });
});

/**
 * The layers of each package, from top to bottom. A folder may import only from the layers below its own. See
 * CONTRIBUTING.md.
 */
const LAYERS = {
  resilience: [
    ['service', 'telemetry', 'fleet'],
    ['limits', 'hedge', 'registry'],
    ['breaker', 'bulkhead', 'retry', 'timeout', 'coalesce', 'degrade'],
    ['pipeline'],
    ['classify', 'testing'],
    ['http'],
    ['runtime'],
    ['base'],
  ],
  core: [['verification'], ['driver', 'registers'], ['log', 'kv'], ['clocks', 'consensus'], ['world'], ['base']],
  client: [
    ['balancer', 'browser', 'express-session', 'partitions', 'queue-page'],
    ['connect', 'migration'],
    ['queue', 'registers'],
    ['recipes', 'transport'],
    ['recovery', 'telemetry'],
    ['store', 'grpc'],
    ['support'],
  ],
  server: [
    ['sqlite'],
    ['embed'],
    ['api'],
    ['store', 'registers'],
    ['host'],
    ['storage', 'transport', 'metrics', 'causality'],
    ['base'],
  ],
};

describe.each(Object.entries(LAYERS))('the folders of %s', (name, layers) => {
  const sourceRoot = `packages/${name}/src/`;
  const findLayer = (path: string) =>
    layers.findIndex((row) => row.includes(path.slice(sourceRoot.length).split('/')[0] ?? ''));
  const topFolder = (path: string) => path.slice(sourceRoot.length).split('/')[0];
  const productionFiles = sources.filter(
    (path) => path.startsWith(sourceRoot) && path.slice(sourceRoot.length).includes('/') && !path.includes('.test.'),
  );

  test('each belong to a layer', () => {
    expect(productionFiles.filter((path) => findLayer(path) < 0)).toEqual([]);
  });

  test('are listed in CONTRIBUTING.md with their layers', () => {
    const [, table = ''] = readRepoFile('CONTRIBUTING.md').split(`\`packages/${name}/src\`, highest row first:`);
    const documentedRows = [...(table.split('\n\n')[1] ?? '').matchAll(/^\| (\d) \| `([\w-]+)` \|/gm)];
    expect(documentedRows.map(([, row, folder]) => `${row} ${folder}`)).toEqual(
      layers.flatMap((row, index) => row.map((folder) => `${index + 1} ${folder}`)),
    );
  });

  test('import only from layers below their own', () => {
    const upwardImports = productionFiles.flatMap((path) =>
      [...readRepoFile(path).matchAll(/^(?:import|export|\}) [^;]*?from '(\.[^']+)';$/gm)]
        // A fake for users' tests has the type of what it replaces.
        .filter(([statement]) => topFolder(path) !== 'testing' || !statement.startsWith('import type'))
        .map((match) => posix.join(posix.dirname(path), match[1] ?? ''))
        .filter((target) => !target.includes('/generated/') && topFolder(target) !== topFolder(path))
        .filter((target) => findLayer(target) <= findLayer(path))
        .map((target) => `${path} imports ${target}`),
    );
    expect(upwardImports).toEqual([]);
  });
});

describe('the SPECs', () => {
  const specs = repoPaths.filter((path) => path.endsWith('/SPEC.md'));

  test('each state machine in core has a SPEC.md', () => {
    for (const folder of ['consensus/raft', 'consensus/paxos', 'log', 'kv'])
      expect(specs).toContain(`packages/core/src/${folder}/SPEC.md`);
  });

  test.each(specs)('every invariant of %s is named by a test or is marked as pending with "awaits"', (path) => {
    const invariants = readRepoFile(path)
      .split('\n')
      .map((line) => ({ line, id: /^(?:\s*[-|*]?\s*\*\*|\| )([A-Z]+-?\d+)\b/.exec(line)?.[1] }))
      .filter((found) => found.id !== undefined);
    expect(
      invariants.length,
      'a SPEC has numbered invariants, each on a line that opens with **X1** or | X1 |',
    ).toBeGreaterThan(0);
    const untestedInvariants = invariants.filter(
      ({ line, id }) => !line.includes('awaits') && !allTitles.some((title) => mentionsId(title, id ?? '')),
    );
    expect(untestedInvariants.map(({ id }) => id)).toEqual([]);
  });
});

describe('dependencies', () => {
  const manifests = repoPaths.filter((path) => /^(packages\/[^/]+\/|scripts\/node\/)?package\.json$/.test(path));

  test('every dependency of every package is listed in docs/internals/dependencies.md or scripts/README.md', () => {
    const documentation = readRepoFile('docs/internals/dependencies.md') + readRepoFile('scripts/README.md');
    const missing = manifests.flatMap((path) => {
      const manifest = JSON.parse(readRepoFile(path)) as Record<string, Record<string, string> | undefined>;
      return ['dependencies', 'devDependencies', 'optionalDependencies', 'peerDependencies']
        .flatMap((field) => Object.keys(manifest[field] ?? {}))
        .filter((name) => !name.startsWith('@polder/') && !documentation.includes(`\`${name}\``));
    });
    expect(missing).toEqual([]);
  });

  test('versions are exact: what was tested is what is installed', () => {
    const inexactVersions = manifests.flatMap((path) => {
      const manifest = JSON.parse(readRepoFile(path)) as Record<string, Record<string, string> | undefined>;
      return ['dependencies', 'devDependencies', 'optionalDependencies']
        .flatMap((field) => Object.entries(manifest[field] ?? {}))
        .filter(([name, version]) => !name.startsWith('@polder/') && !/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version));
    });
    expect(inexactVersions).toEqual([]);
  });

  test("the root package.json lists all packages' dependencies, as a git install requires", () => {
    const read = (path: string) =>
      JSON.parse(readRepoFile(path)) as Partial<Record<'dependencies' | 'peerDependencies', Record<string, string>>>;
    const packageDependencies = manifests
      .filter((path) => path.startsWith('packages/'))
      .flatMap((path) => {
        const { dependencies = {}, peerDependencies = {} } = read(path);
        // Exclude the peer dependencies below. Each is needed by only one function or entry point, and users of that
        // feature install it themselves.
        const peers = Object.keys(peerDependencies)
          .filter(
            (name) =>
              ![
                '@electric-sql/pglite',
                '@grpc/grpc-js',
                '@sqlite.org/sqlite-wasm',
                'drizzle-orm',
                'express-session',
                'kysely',
                'wasmoon-lua5.1',
              ].includes(name),
          )
          .map((name) => [name, expect.any(String) as string] as const);
        return [...Object.entries(dependencies), ...peers];
      });
    expect(read('package.json').dependencies).toMatchObject(
      Object.fromEntries(packageDependencies.filter(([name]) => !name.startsWith('@polder/'))),
    );
  });

  test('npm ci skips node-gyp for better-sqlite3 (if this fails, restore "gypfile": false in package-lock.json)', () => {
    expect(JSON.parse(readRepoFile('package.json')).allowScripts).toMatchObject({ 'better-sqlite3': false });
    // `npm install` drops this field from the lock file.
    expect(JSON.parse(readRepoFile('package-lock.json')).packages['node_modules/better-sqlite3'].gypfile).toBe(false);
  });

  test('peer dependencies accept every version, so that none blocks an installation', () => {
    const peers = manifests.flatMap((path) => Object.entries(JSON.parse(readRepoFile(path)).peerDependencies ?? {}));
    expect(peers.filter(([, range]) => range !== '*')).toEqual([]);
  });

  test('core depends on nothing', () => {
    expect(JSON.parse(readRepoFile('packages/core/package.json'))).not.toHaveProperty('dependencies');
  });
});

describe('Markdown files', () => {
  const markdownFiles = repoPaths.filter((path) => path.endsWith('.md'));

  test.each(markdownFiles)('every relative link in %s points to an existing file', (path) => {
    const links = [...readRepoFile(path).matchAll(/\]\(([^)\s]+)\)/g)].map((match) => match[1] ?? '');
    const broken = links
      .filter((link) => !/^([a-z]+:|#)/.test(link))
      .filter((link) => !existsSync(join(root, dirname(path), link.split('#')[0] ?? '')));
    expect(broken).toEqual([]);
  });
});

describe('imports across packages', () => {
  const codeFiles = repoPaths.filter((path) => /\.(tsx?|[cm]?js)$/.test(path));
  const commandSources = sources.filter(
    (path) => /^packages\/(server|cli)\/src\//.test(path) && !path.endsWith('.test.ts'),
  );

  test('no file imports from the src or dist of another package by relative path', () => {
    const isAllowed = ({ path }: { path: string }) => path.startsWith('bench/');
    const crossPackageImports = codeFiles
      .flatMap((path) => listRelativeImports(path).map((target) => ({ path, target })))
      .filter(({ path, target }) => {
        const [, owner] = /^(packages\/[^/]+\/|test\/support\/)(?:src|dist|test)\//.exec(target) ?? [];
        return owner !== undefined && !path.startsWith(owner);
      });
    expect(
      crossPackageImports.filter((each) => !isAllowed(each)).map(({ path, target }) => `${path} imports ${target}`),
    ).toEqual([]);
  });

  // The modules that a running member loads are checked in loaded-modules.long.test.ts. The next two tests cover what the
  // remaining CLI commands import.
  test('only the commands simulate, plan and chaos import the simulator', () => {
    const importers = commandSources.filter((path) =>
      /from '@polder\/core\/(simulation|explore)'/.test(readRepoFile(path)),
    );
    expect(importers.filter((path) => !/^packages\/cli\/src\/(simulate|plan|chaos(?!\/member))\//.test(path))).toEqual(
      [],
    );
  });

  test('only the chaos command imports the member executable that injects disk and clock faults', () => {
    const importers = commandSources.filter((path) =>
      listRelativeImports(path).some((target) => target.includes('/chaos/member/')),
    );
    expect(importers.filter((path) => !path.startsWith('packages/cli/src/chaos/'))).toEqual([]);
  });
});
