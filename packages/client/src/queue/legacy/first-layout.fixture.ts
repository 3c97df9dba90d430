/**
 * The keys of a queue written by release 5e5c253c, with their values and lease TTLs in seconds (0 for no lease). The
 * queue has jobs in each state: ready, delayed, awaiting a retry, dead-lettered and running.
 */
export const FIRST_LAYOUT: readonly (readonly [key: string, value: string, ttlSeconds: number])[] = [
  ['queues/mail/failed/given%20up', '{"value":"given up","error":"no such address"}', 0],
  ['queues/mail/ids/0f02ubi0tmc4pv16zzs38', '12permb1oc4f4d1xndysp', 600],
  ['queues/mail/ids/A%2F17', '0d2wvqv0kwaljw1ht9ez6', 90000],
  ['queues/mail/ids/failed%20before', '12h4rck1cwury917kri6q', 90000],
  ['queues/mail/ids/given%20up', '17z3z701dfkxnn1n2lfac', 90000],
  ['queues/mail/ids/running', '1u2pu411c5cbub0d7xarw', 90000],
  ['queues/mail/ids/soon', '0f3sqmu0ulrq1z08pnvyt', 90000],
  ['queues/mail/ids/tomorrow', '1ic5qmc0tim0ca1oke4xh', 90000],
  ['queues/mail/jobs/0f02ubi0tmc4pv16zzs38/value', '["text"]', 0],
  ['queues/mail/jobs/A%2F17/value', '{"to":"ann"}', 0],
  ['queues/mail/jobs/failed%20before/delay', '', 2],
  ['queues/mail/jobs/failed%20before/progress', '{"attempt":1,"error":"try again"}', 0],
  ['queues/mail/jobs/failed%20before/value', '"failed before"', 0],
  ['queues/mail/jobs/running/claim', '', 10],
  ['queues/mail/jobs/running/progress', '{"attempt":1}', 0],
  ['queues/mail/jobs/running/value', '"running"', 0],
  ['queues/mail/jobs/soon/delay', '', 30],
  ['queues/mail/jobs/soon/value', '"soon"', 0],
  ['queues/mail/jobs/tomorrow/delay', '', 86400],
  ['queues/mail/jobs/tomorrow/progress', '{"attempt":0,"leftMs":86340000}', 0],
  ['queues/mail/jobs/tomorrow/tick', '', 60],
  ['queues/mail/jobs/tomorrow/value', '"tomorrow"', 0],
];
