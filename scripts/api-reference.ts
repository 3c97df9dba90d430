/** Generates the API reference from the built declarations, with TypeDoc. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { root } from '@polder/test-support/tree';
import {
  type EntryPoint,
  findExample,
  findMethodExample,
  readEntryPoints,
  readSamples,
  type Sample,
} from './api-index.ts';

/** TypeDoc is not installed in the repository, so these interfaces declare the parts that are used here. */
interface Comment {
  readonly summary: readonly object[];
  readonly blockTags: object[];
}

interface Reflection {
  readonly id: number;
  readonly kind: number;
  readonly name: string;
  readonly children?: readonly Reflection[];
  readonly signatures?: readonly Reflection[];
  readonly parameters?: readonly Reflection[];
  readonly extendedTypes?: readonly { readonly reflection?: Reflection }[];
  inheritedFrom?: object;
  comment?: Comment;
  getFullName(): string;
}

interface Project extends Reflection {
  readonly reflections: Readonly<Record<number, Reflection>>;
  removeReflection(reflection: Reflection): void;
}

interface Application {
  readonly converter: {
    on(event: 'resolveBegin', listener: (context: { project: Project }) => void, priority: number): void;
  };
  readonly serializer: { toObject(reflection: Reflection): object };
  readonly renderer: {
    readonly router: { getFullUrl(reflection: Reflection): string };
    on(event: 'endRender', listener: () => void): void;
  };
  convert(): Promise<Project | undefined>;
  generateDocs(project: Project, folder: string): Promise<void>;
}

interface TypeDoc {
  readonly Application: { bootstrapWithPlugins(options: object, readers: object[]): Promise<Application> };
  readonly TSConfigReader: new () => object;
  readonly Comment: new () => Comment;
  readonly CommentTag: new (tag: string, content: readonly { kind: 'text' | 'code'; text: string }[]) => object;
}

/** TypeDoc's `ReflectionKind.Class`. */
const CLASS_KIND = 128;
/** A member whose key is one of Polder's own symbols. */
const PRIVATE_SYMBOL = /^\[[A-Z_]+\]$/;
/** The variable name that the manual's samples use for an instance of each interface. */
const RECEIVERS: Readonly<Record<string, string>> = {
  Store: 'store',
  RemoteStore: 'store',
  Registers: 'registers',
  Replicated: 'counter',
  ReplicatedSqlite: 'db',
};
/** The types whose methods must describe their parameters, as the main functions must. */
const MAIN_TYPES = ['Store', 'RemoteStore', 'Registers', 'Queue', 'Replicated', 'ReplicatedSqlite'];
/** Types that users' signatures mention, but that only Polder's own code and tests use. */
const PLUMBING = new Set(
  `Actor AsyncProtocol BreakerCore BrowserRecipe BugHooks BulkheadCore ByteReader ByteWriter CheckedCluster
  CheckpointOptions Clients ConcurrencyAlias DriverObserver DriverStatus EmbeddedMember EngineOptions EventTable
  FaultContext FrameVerdict HandshakeInfo HostStatus HostedMember HostedSqlite Invariants KvRequest KvResult
  LimitAlgorithm LocalTransport MachineListener MemberEnvironment Observer OnChannelFrame PartialView Protocol
  QueuedEvent RaftMessage RaftRules RandomStreams RateLimitCore RegisterRequest ReportAction ResolvedOptions
  RetryCore Run RunContext SerializableState SimulatedDisk SimulatedMember SimulatedNetwork Simulation Spec
  ThrottleCore Timeline World`.split(/\s+/),
);

/**
 * Writes the reference into `outDir`, which must be the folder `api` of the manual. `tools` is the folder in which
 * TypeDoc is installed. Returns the URL of each listed name, relative to `outDir`, by "SPECIFIER NAME".
 */
export async function buildApiReference(
  tools: string,
  outDir: string,
  manualUrl: string,
): Promise<Map<string, string>> {
  const resolveTool = (name: string): string => createRequire(join(tools, 'package.json')).resolve(name);
  const typedoc = (await import(pathToFileURL(resolveTool('typedoc')).href)) as TypeDoc;
  const entryPoints = readEntryPoints();
  const application = await typedoc.Application.bootstrapWithPlugins(
    {
      ...writeEntryFiles(join(tools, 'entries'), entryPoints),
      name: 'Polder API',
      readme: 'none',
      // Many option types are not exported, but their fields are what readers look for.
      plugin: [resolveTool('typedoc-plugin-missing-exports')],
      placeInternalsInOwningModule: true,
      excludeInternal: true,
      excludeProtected: true,
      excludeExternals: true,
      externalPattern: ['**/node_modules/**'],
      disableSources: true,
      skipErrorChecking: true,
      logLevel: 'Error',
      navigationLinks: { Manual: manualUrl },
    },
    [new typedoc.TSConfigReader()],
  );
  let listed = new Map<string, Reflection>();
  const prune = ({ project }: { project: Project }): void => {
    listed = findListed(project, entryPoints);
    removeUnlisted(project, [...listed.values()], application);
  };
  // With the lowest priority, this runs after the plugin has added types, and before TypeDoc builds its indexes.
  application.converter.on('resolveBegin', prune, Number.MIN_SAFE_INTEGER);
  const project = await application.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the declarations. Run npm run build first.');
  removeInheritance(project);
  checkParameters(project, entryPoints, listed);
  addExamples(typedoc, project, listed, manualUrl);
  const urls = new Map<string, string>();
  application.renderer.on('endRender', () => {
    for (const [key, reflection] of listed) urls.set(key, application.renderer.router.getFullUrl(reflection));
  });
  await application.generateDocs(project, outDir);
  return urls;
}

/** Writes one module for each entry point, which exports only the listed names. */
function writeEntryFiles(
  folder: string,
  entryPoints: readonly EntryPoint[],
): { entryPoints: string[]; tsconfig: string } {
  mkdirSync(folder, { recursive: true });
  const files = entryPoints.map(({ specifier, names }, index) => {
    const file = join(folder, `${index}.mts`);
    const source = JSON.stringify(resolveBuild(specifier));
    writeFileSync(file, `/** @module ${specifier} */\nexport { ${names.join(', ')} } from ${source};\n`);
    return file;
  });
  const typeRoots = [join(root, 'node_modules/@types')];
  const compilerOptions = { module: 'nodenext', target: 'esnext', strict: true, types: ['node'], typeRoots };
  const tsconfig = join(folder, 'tsconfig.json');
  writeFileSync(tsconfig, JSON.stringify({ compilerOptions, files }));
  return { entryPoints: files, tsconfig };
}

/** Returns the built file of an entry point. `import.meta.resolve` would return the source under the tests' loader. */
function resolveBuild(specifier: string): string {
  const [, name = '', ...subpath] = specifier.split('/');
  const manifest = join(root, 'packages', name, 'package.json');
  const { exports } = JSON.parse(readFileSync(manifest, 'utf8')) as { exports: Record<string, { default: string }> };
  return join(dirname(manifest), exports[['.', ...subpath].join('/')]?.default ?? '');
}

function findListed(project: Project, entryPoints: readonly EntryPoint[]): Map<string, Reflection> {
  const findChild = (parent: Reflection | undefined, name: string) =>
    parent?.children?.find((child) => child.name === name);
  return new Map(
    entryPoints.flatMap(({ specifier, names }) =>
      names.map((name) => {
        const reflection = findChild(findChild(project, specifier), name);
        if (reflection === undefined) throw new Error(`${specifier} does not export ${name}. Correct the API page.`);
        return [`${specifier} ${name}`, reflection] as const;
      }),
    ),
  );
}

/** Removes plumbing, and every type that the listed names need only through plumbing. */
function removeUnlisted(project: Project, listed: readonly Reflection[], { serializer }: Application): void {
  const declarations = new Map(
    project.children?.flatMap(({ children = [] }) => children.map((each) => [each.id, each])),
  );
  const listReferences = (reflection: Reflection): Reflection[] =>
    [...JSON.stringify(serializer.toObject(reflection)).matchAll(/"target":(\d+)/g)].flatMap(
      ([, id]) => declarations.get(Number(id)) ?? [],
    );
  const needed = new Set(listed);
  // The loop also visits the declarations that it adds.
  for (const declaration of needed) {
    const isInternalMember = (member: Reflection): boolean =>
      (member.name === 'constructor' && !listed.includes(declaration)) ||
      PRIVATE_SYMBOL.test(member.name) ||
      (declaration.kind === CLASS_KIND && listReferences(member).some(({ name }) => PLUMBING.has(name)));
    for (const member of declaration.children?.filter(isInternalMember) ?? []) project.removeReflection(member);
    for (const target of listReferences(declaration)) if (!PLUMBING.has(target.name)) needed.add(target);
  }
  for (const declaration of declarations.values()) if (!needed.has(declaration)) project.removeReflection(declaration);
}

/**
 * Shows inherited members as a type's own, because many base types are hidden. Also removes the description that a type
 * has inherited from its base, which TypeDoc marks in no way.
 */
function removeInheritance(project: Project): void {
  const describe = (reflection: Reflection | undefined) => JSON.stringify(reflection?.comment?.summary);
  const reflections = Object.values(project.reflections);
  const undescribed = reflections.filter((each) =>
    each.extendedTypes?.some((base) => describe(base.reflection) === describe(each)),
  );
  for (const reflection of undescribed) delete reflection.comment;
  for (const reflection of reflections) delete reflection.inheritedFrom;
}

/** Throws if a parameter of a main function, or of a method of `MAIN_TYPES`, has no description. */
function checkParameters(
  project: Project,
  entryPoints: readonly EntryPoint[],
  listed: ReadonlyMap<string, Reflection>,
): void {
  const mainFunctions = entryPoints
    .flatMap(({ specifier, mainNames }) => mainNames.flatMap((name) => listed.get(`${specifier} ${name}`) ?? []))
    .map((main) => main.children?.find(({ name }) => name === 'constructor') ?? main);
  const declarations = project.children?.flatMap(({ children = [] }) => children) ?? [];
  const methods = MAIN_TYPES.flatMap((typeName) => {
    const members = declarations.filter(({ name }) => name === typeName).flatMap(({ children = [] }) => children);
    if (members.length === 0) throw new Error(`The reference has no type ${typeName}. Correct MAIN_TYPES.`);
    return members.filter(({ name }) => name !== 'constructor');
  });
  const undescribed = [...mainFunctions, ...methods].flatMap((callable) =>
    (callable.signatures ?? [])
      .flatMap(({ parameters = [] }) => parameters)
      .filter(({ comment }) => (comment?.summary.length ?? 0) === 0)
      .map(({ name }) => `${callable.getFullName()}: ${name}`),
  );
  if (undescribed.length > 0) {
    const remedy = 'Add a @param tag for each, on every overload, and run npm run build.';
    throw new Error(`These parameters have no description. ${remedy}\n${undescribed.join('\n')}`);
  }
}

function addExamples(
  typedoc: TypeDoc,
  project: Project,
  listed: ReadonlyMap<string, Reflection>,
  manualUrl: string,
): void {
  const samples = readSamples();
  const addExample = (reflection: Reflection, sample: Sample | undefined): void => {
    if (sample === undefined) return;
    const target = reflection.signatures?.[0] ?? reflection;
    const url = manualUrl + sample.page.replace(/^docs\/(.*)\.md$/, '$1.html');
    target.comment ??= new typedoc.Comment();
    target.comment.blockTags.push(
      new typedoc.CommentTag('@example', [
        { kind: 'code', text: `\`\`\`ts\n${sample.code}\`\`\`` },
        { kind: 'text', text: `\n\n[The manual](${url}) explains this sample.` },
      ]),
    );
  };
  for (const [key, reflection] of listed) {
    const [specifier = '', name = ''] = key.split(' ');
    addExample(reflection, findExample(samples, specifier, name));
  }
  for (const { name, children = [] } of Object.values(project.reflections)) {
    const receiver = Object.hasOwn(RECEIVERS, name) ? RECEIVERS[name] : undefined;
    if (receiver === undefined) continue;
    for (const method of children) addExample(method, findMethodExample(samples, receiver, method.name));
  }
}
