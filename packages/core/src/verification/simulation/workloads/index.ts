export { Clients, type ClientsOptions, type ScriptedOperation } from './clients.ts';
export {
  type ClientOperation,
  directWorkload,
  done,
  type Workload,
  type WorkloadContext,
} from './workload.ts';
