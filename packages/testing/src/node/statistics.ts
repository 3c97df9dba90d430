/** Machine and heap statistics for simulated processes. They are constants, so that runs are deterministic. */
import v8 from 'node:v8';
import type { Clock } from './clock.ts';
import { getSimulatedPlatform } from './files/host-paths.ts';
import { type Exports, stubMethods, withStubs } from './not-simulated.ts';

const MIB = 2 ** 20;
const TOTAL_MEMORY = 2_048 * MIB;
const FREE_MEMORY = 1_024 * MIB;
const MEMORY = { rss: 64 * MIB, heapTotal: 32 * MIB, heapUsed: 16 * MIB, external: 0, arrayBuffers: 0 };
const KERNEL = { name: 'Linux', release: '6.0.0', version: '#1 SMP' };
const MACHINE = process.arch === 'arm64' ? 'aarch64' : 'x86_64';
const NAVIGATOR_STUBS = stubMethods('navigator', Reflect.get(globalThis, 'navigator') ?? {});

const cpus = () => [{ model: 'simulated', speed: 0, times: { user: 0, nice: 0, sys: 0, idle: 0, irq: 0 } }];

/** Returns a copy of the object with all numeric fields set to 0. */
function zeroNumbers(realObject: object): object {
  return Object.fromEntries(
    Object.entries(realObject).map(([name, value]) => [name, typeof value === 'number' ? 0 : value]),
  );
}

export function createOsFunctions(clock: Clock): Exports {
  return {
    arch: () => process.arch,
    availableParallelism: () => 1,
    cpus,
    devNull: '/dev/null',
    EOL: '\n',
    endianness: () => 'LE',
    freemem: () => FREE_MEMORY,
    getPriority: () => 0,
    homedir: () => '/root',
    loadavg: () => [0, 0, 0],
    machine: () => MACHINE,
    platform: getSimulatedPlatform,
    release: () => KERNEL.release,
    tmpdir: () => '/tmp',
    totalmem: () => TOTAL_MEMORY,
    type: () => KERNEL.name,
    uptime: () => clock.now() / 1_000,
    userInfo: () => ({ uid: 0, gid: 0, username: 'root', homedir: '/root', shell: '/bin/sh' }),
    version: () => KERNEL.version,
  };
}

export function createNavigator(): object {
  const { platform, userAgent } = Reflect.get(globalThis, 'navigator') ?? {};
  return { ...NAVIGATOR_STUBS, hardwareConcurrency: 1, language: 'en-US', languages: ['en-US'], platform, userAgent };
}

/** Returns the resource-usage functions of `process`. */
export function createUsageFunctions() {
  const cpuUsage = () => ({ user: 0, system: 0 });
  return {
    availableMemory: () => FREE_MEMORY,
    constrainedMemory: () => 0,
    cpuUsage,
    threadCpuUsage: cpuUsage,
    memoryUsage: Object.assign(() => ({ ...MEMORY }), { rss: () => MEMORY.rss }),
    resourceUsage: () => ({ ...zeroNumbers(process.resourceUsage()), maxRSS: MEMORY.rss / 1_024 }),
    getActiveResourcesInfo: () => [],
    _getActiveHandles: () => [],
    _getActiveRequests: () => [],
  };
}

/** Creates `process.report`. Packages with native addons use it to detect the C library. */
export function createProcessReport(
  clock: Clock,
  simulatedProcess: Pick<NodeJS.Process, 'argv' | 'cwd' | 'env'>,
): Exports {
  const { arch, platform, release, version, versions } = process;
  const getReport = () => ({
    header: {
      ...{ reportVersion: 5, event: 'JavaScript API', trigger: 'GetReport', filename: null },
      dumpEventTime: new Date(clock.wallMs()).toISOString(),
      dumpEventTimeStamp: String(clock.wallMs()),
      ...{
        processId: Reflect.get(simulatedProcess, 'pid'),
        cwd: simulatedProcess.cwd(),
        commandLine: [...simulatedProcess.argv],
      },
      ...{ nodejsVersion: version, glibcVersionRuntime: '2.36', glibcVersionCompiler: '2.28', wordSize: 64 },
      ...{ arch, platform, componentVersions: { ...versions }, release: { ...release }, cpus: cpus() },
      ...{ osName: KERNEL.name, osRelease: KERNEL.release, osVersion: KERNEL.version, osMachine: MACHINE },
    },
    javascriptHeap: { totalMemory: MEMORY.heapTotal, usedMemory: MEMORY.heapUsed, memoryLimit: TOTAL_MEMORY },
    resourceUsage: { rss: MEMORY.rss, free_memory: FREE_MEMORY, total_memory: TOTAL_MEMORY },
    environmentVariables: { ...simulatedProcess.env },
    ...{ libuv: [], nativeStack: [], sharedObjects: [], workers: [] },
  });
  return { ...stubMethods('process.report', process.report), excludeNetwork: false, getReport };
}

export function createV8Module(): Exports {
  const { DefaultDeserializer, DefaultSerializer, Deserializer, Serializer, deserialize, serialize } = v8;
  const createSpaceStats = (name: string, size: number, used: number) => ({
    space_name: name,
    space_size: size,
    space_used_size: used,
    space_available_size: size - used,
    physical_space_size: size,
  });
  return withStubs('node:v8', {
    ...{ DefaultDeserializer, DefaultSerializer, Deserializer, Serializer, deserialize, serialize },
    cachedDataVersionTag: () => 0,
    getHeapCodeStatistics: () => zeroNumbers(v8.getHeapCodeStatistics()),
    getHeapSpaceStatistics: () => [
      createSpaceStats('new_space', 0, 0),
      createSpaceStats('old_space', MEMORY.heapTotal, MEMORY.heapUsed),
    ],
    getHeapStatistics: () => ({
      ...zeroNumbers(v8.getHeapStatistics()),
      total_heap_size: MEMORY.heapTotal,
      total_physical_size: MEMORY.heapTotal,
      total_available_size: TOTAL_MEMORY - MEMORY.heapUsed,
      used_heap_size: MEMORY.heapUsed,
      heap_size_limit: TOTAL_MEMORY,
    }),
    startupSnapshot: {
      ...stubMethods('node:v8.startupSnapshot', v8.startupSnapshot),
      isBuildingSnapshot: v8.startupSnapshot.isBuildingSnapshot,
    },
  });
}
