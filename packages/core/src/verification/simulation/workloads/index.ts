export { Clients, type ClientsOptions, type ScriptedOperation } from './clients.ts';
export { type Choice, direct, done, type Intent, type Step, type Workload } from './workload.ts';
