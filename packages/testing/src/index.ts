/** Everything that a scenario imports: the faults, workloads and checks, and the simulator for asynchronous code. */
export { type Postgres, type PostgresOptions, postgres } from './databases/postgres/postgres.ts';
export { type RedisOptions, redis } from './databases/redis/redis.ts';
export { type Finding, type InvestigateOptions, investigate } from './finding.ts';
export type { Host, Program, ProgramsOptions, States } from './host.ts';
export type { ProgramStatus } from './life.ts';
export { type Client, type HostFile, type HostService, type ProgramOptions, program } from './node/program.ts';
export type { Simulator } from './node/simulator-global.ts';
export { type NodesOptions, nodes } from './nodes.ts';
export { type AsyncProtocol, type ProgramTypes, programs } from './protocol.ts';
export { type PlayOptions, play, record, replay, run, shrink } from './run.ts';
export * from './scenario-api.ts';
export { type SimulateBodyOptions, type SimulateOptions, simulate } from './simulate.ts';
export { type Told, tellRun } from './story.ts';
