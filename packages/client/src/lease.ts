export * from './store/lease.ts';
