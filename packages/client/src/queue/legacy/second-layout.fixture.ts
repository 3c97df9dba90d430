/** When the keys below were read, in milliseconds since 1970. */
export const SECOND_LAYOUT_CAPTURED_AT_MS = 1798348131166;

/**
 * The store entries of a queue written by release ed9b8186. The queue has waiting jobs with and without group keys and
 * priorities, as well as delayed, retrying and failed jobs. One job was running when its worker died.
 */
export const SECOND_LAYOUT: readonly (readonly [key: string, value: string])[] = [
  ['queues/mail/due/001798348130596-00006fzbhpvp6', '{"id":"A/1","value":"first"}'],
  ['queues/mail/due/001798348130628-0000dfzbhpvp6', '{"id":"001798348130628-0000dfzbhpvp6","value":"second"}'],
  [
    'queues/mail/due/001798348190659_0000nfzbhpvp6',
    '{"id":"001798348190659_0000nfzbhpvp6","key":"cy","value":"cy later"}',
  ],
  ['queues/mail/due/001798351730655_0000mfzbhpvp6', '{"id":"later","value":"in an hour"}'],
  [
    'queues/mail/failed/given%20up',
    '{"value":"given up","attempts":1,"error":"no such address","details":"Error: no such address"}',
  ],
  [
    'queues/mail/high/001798348130633-0000ffzbhpvp6',
    '{"id":"001798348130633-0000ffzbhpvp6","priority":"high","value":"high"}',
  ],
  ['queues/mail/ids/A%2F1', '001798348130596-00006fzbhpvp6'],
  ['queues/mail/ids/cy%202', '001798348130647-0000jfzbhpvp6'],
  ['queues/mail/ids/given%20up', '001798348129764-00000fzbhpvp6'],
  ['queues/mail/ids/later', '001798351730655_0000mfzbhpvp6'],
  ['queues/mail/ids/retried', '001798348129787-00001fzbhpvp6'],
  ['queues/mail/ids/running', '001798348129795-00002fzbhpvp6'],
  [
    'queues/mail/lines/ann/001798348130606-00007fzbhpvp6',
    '{"id":"001798348130606-00007fzbhpvp6","key":"ann","value":"ann 2"}',
  ],
  [
    'queues/mail/lines/ann/001798348130653-0000kfzbhpvp6',
    '{"id":"001798348130653-0000kfzbhpvp6","key":"ann","value":"ann 3"}',
  ],
  [
    'queues/mail/lines/bob/001798348130612-00009fzbhpvp6',
    '{"id":"001798348130612-00009fzbhpvp6","key":"bob","value":"bob 2"}',
  ],
  ['queues/mail/lines/cy/001798348130647-0000jfzbhpvp6', '{"id":"cy 2","key":"cy","value":"cy 2"}'],
  [
    'queues/mail/low/001798348130620-0000bfzbhpvp6',
    '{"id":"001798348130620-0000bfzbhpvp6","priority":"low","value":"low"}',
  ],
  [
    'queues/mail/next/001798348130638-0000hfzbhpvp6',
    '{"id":"001798348130638-0000hfzbhpvp6","key":"cy","value":"cy 1","turn":"001798348130638-0000hfzbhpvp6"}',
  ],
  [
    'queues/mail/next/001798348159877_00005fzbhpvp6',
    '{"id":"retried","key":"bob","value":"retried","turn":"001798348129787-00001fzbhpvp6","attempt":1,"error":"no such address"}',
  ],
  [
    'queues/mail/taken/5ea0a2b5e6c3560a/00004fzbhpvp6/',
    '[["001798348129787-00001fzbhpvp6",{"id":"retried","key":"bob","value":"retried","turn":"001798348129787-00001fzbhpvp6"}],["001798348129795-00002fzbhpvp6",{"id":"running","key":"ann","value":"running","turn":"001798348129795-00002fzbhpvp6"}]]',
  ],
  ['queues/mail/taken/5ea0a2b5e6c3560a/00004fzbhpvp6/0', ''],
  ['queues/mail/taken/5ea0a2b5e6c3560a/00004fzbhpvp6/progress/1', '7'],
  ['queues/mail/turns/ann', '001798348129795-00002fzbhpvp6'],
  ['queues/mail/turns/bob', '001798348129787-00001fzbhpvp6'],
  ['queues/mail/turns/cy', '001798348130638-0000hfzbhpvp6'],
];
