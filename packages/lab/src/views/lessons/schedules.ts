/** When everything in the lessons happens. Written by lessons.test.ts. */
import type { Schedule } from './rehearse.ts';

export const SCHEDULES: Readonly<Record<string, Schedule>> = JSON.parse(`{
"quorums": { "runs": [{ "first": 0, "changes": [
{"atUs":133599,"change":{"type":"write","member":3,"value":1}},
{"atUs":169048,"change":{"type":"stop","member":2}},
{"atUs":194048,"change":{"type":"stop","member":5}},
{"atUs":220048,"change":{"type":"write","member":3,"value":2}},
{"atUs":289584,"change":{"type":"stop","member":4}},
{"atUs":315584,"change":{"type":"write","member":3,"value":3}},
{"atUs":376584,"change":{"type":"start","member":4}},
{"atUs":464345,"change":{"type":"stop","member":1}},
{"atUs":464345,"change":{"type":"stop","member":3}},
{"atUs":484345,"change":{"type":"start","member":2}},
{"atUs":484345,"change":{"type":"start","member":5}}
] }, { "first": 5, "changes": [
{"atUs":137400,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":152400,"change":{"type":"write","member":3,"value":1}},
{"atUs":203902,"change":{"type":"stop","member":2}},
{"atUs":203902,"change":{"type":"stop","member":3}}
] }], "steps": [[132599,168048],[219048,288584],[314584,375584],[378584,463345],[486345,753049],[182902,361553]] },
"elections": { "runs": [{ "first": 0, "changes": [
{"atUs":140131,"change":{"type":"stop","member":3}},
{"atUs":363655,"change":{"type":"start","member":3}},
{"atUs":425042,"change":{"type":"cut","links":[[4,1],[1,4],[4,2],[2,4],[4,3],[3,4],[5,1],[1,5],[5,2],[2,5],[5,3],[3,5]]}},
{"atUs":594751,"change":{"type":"cut","links":[]}},
{"atUs":648847,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}}
] }], "steps": [[139131,278634],[279634,362655],[365655,424042],[450042,593751],[673847,836310]] },
"replication": { "runs": [{ "first": 0, "changes": [
{"atUs":138400,"change":{"type":"write","member":1,"value":1}},
{"atUs":138400,"change":{"type":"write","member":5,"value":2}},
{"atUs":243031,"change":{"type":"stop","member":2}},
{"atUs":248031,"change":{"type":"write","member":3,"value":3}},
{"atUs":315653,"change":{"type":"start","member":2}},
{"atUs":404817,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":419817,"change":{"type":"write","member":3,"value":4}},
{"atUs":586084,"change":{"type":"write","member":1,"value":5}},
{"atUs":653821,"change":{"type":"cut","links":[]}}
] }], "steps": [[137400,242031],[317653,403817],[449817,652821],[655821,783263]] },
"partition": { "runs": [{ "first": 0, "changes": [
{"atUs":137400,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":158400,"change":{"type":"write","member":3,"value":1}},
{"atUs":376553,"change":{"type":"write","member":1,"value":2}},
{"atUs":444147,"change":{"type":"stop","member":5}},
{"atUs":470147,"change":{"type":"write","member":1,"value":3}},
{"atUs":531147,"change":{"type":"cut","links":[]}}
] }], "steps": [[157400,218400],[219400,443147],[469147,530147],[533147,683132]] },
"figure8": { "runs": [{ "first": 0, "changes": [
{"atUs":333698,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":343698,"change":{"type":"write","member":1,"value":1}},
{"atUs":373698,"change":{"type":"stop","member":1}},
{"atUs":373698,"change":{"type":"cut","links":[]}},
{"atUs":527836,"change":{"type":"write","member":5,"value":2}},
{"atUs":529836,"change":{"type":"cut","links":[[5,1],[1,5],[5,2],[2,5],[5,3],[3,5],[5,4],[4,5]]}},
{"atUs":529836,"change":{"type":"stop","member":5}},
{"atUs":529836,"change":{"type":"cut","links":[]}},
{"atUs":575909,"change":{"type":"write","member":2,"value":3}},
{"atUs":630373,"change":{"type":"cut","links":[[2,1],[1,2],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":630373,"change":{"type":"stop","member":2}},
{"atUs":630373,"change":{"type":"cut","links":[]}},
{"atUs":630373,"change":{"type":"start","member":5}}
] }, { "first": 4, "changes": [
{"atUs":333698,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":343698,"change":{"type":"write","member":1,"value":1}},
{"atUs":373698,"change":{"type":"stop","member":1}},
{"atUs":373698,"change":{"type":"cut","links":[]}},
{"atUs":526836,"change":{"type":"write","member":5,"value":2}},
{"atUs":528836,"change":{"type":"cut","links":[[5,1],[1,5],[5,2],[2,5],[5,3],[3,5],[5,4],[4,5]]}},
{"atUs":528836,"change":{"type":"stop","member":5}},
{"atUs":528836,"change":{"type":"cut","links":[]}},
{"atUs":575909,"change":{"type":"write","member":2,"value":3}},
{"atUs":630373,"change":{"type":"cut","links":[[2,1],[1,2],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":630373,"change":{"type":"stop","member":2}},
{"atUs":630373,"change":{"type":"cut","links":[]}},
{"atUs":630373,"change":{"type":"start","member":5}}
] }, { "first": 5, "changes": [
{"atUs":333698,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":343698,"change":{"type":"write","member":1,"value":1}},
{"atUs":373698,"change":{"type":"stop","member":1}},
{"atUs":373698,"change":{"type":"cut","links":[]}},
{"atUs":526836,"change":{"type":"write","member":5,"value":2}},
{"atUs":528836,"change":{"type":"cut","links":[[5,1],[1,5],[5,2],[2,5],[5,3],[3,5],[5,4],[4,5]]}},
{"atUs":528836,"change":{"type":"stop","member":5}},
{"atUs":528836,"change":{"type":"cut","links":[]}},
{"atUs":575909,"change":{"type":"write","member":2,"value":3}},
{"atUs":676074,"change":{"type":"start","member":5}}
] }], "steps": [[388698,526836],[544836,614064],[615064,629373],[1030391,1141508],[1030391,1141508],[630373,780385]] },
"reads": { "runs": [{ "first": 0, "changes": [
{"atUs":146602,"change":{"type":"write","member":3,"value":1}},
{"atUs":218855,"change":{"type":"read","member":3}},
{"atUs":267812,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":283812,"change":{"type":"read","member":3}}
] }, { "first": 2, "changes": [
{"atUs":362699,"change":{"type":"write","member":3,"value":1}},
{"atUs":431206,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":746153,"change":{"type":"write","member":1,"value":2}},
{"atUs":811974,"change":{"type":"read","member":3}}
] }, { "first": 3, "changes": [
{"atUs":231044,"change":{"type":"write","member":3,"value":1}},
{"atUs":303328,"change":{"type":"read","member":3}},
{"atUs":337849,"change":{"type":"clock","member":3,"percent":20}},
{"atUs":337849,"change":{"type":"cut","links":[[2,1],[1,2],[2,4],[4,2],[2,5],[5,2],[3,1],[1,3],[3,4],[4,3],[3,5],[5,3]]}},
{"atUs":539267,"change":{"type":"write","member":1,"value":2}},
{"atUs":605204,"change":{"type":"read","member":3}}
] }], "steps": [[217855,266812],[282812,333812],[810974,819534],[302328,336849],[604204,655204]] },
"membership": { "runs": [{ "first": 0, "changes": [
{"atUs":318475,"change":{"type":"write","member":3,"value":1}},
{"atUs":382416,"change":{"type":"members","member":3,"add":[4],"promote":[],"remove":[]}},
{"atUs":462979,"change":{"type":"members","member":3,"add":[],"promote":[4],"remove":[]}},
{"atUs":507657,"change":{"type":"stop","member":1}},
{"atUs":507657,"change":{"type":"stop","member":2}},
{"atUs":518657,"change":{"type":"write","member":3,"value":2}}
] }, { "first": 2, "changes": [
{"atUs":318475,"change":{"type":"write","member":3,"value":1}},
{"atUs":381416,"change":{"type":"members","member":3,"add":[4],"promote":[],"remove":[]}},
{"atUs":450979,"change":{"type":"members","member":3,"add":[5],"promote":[],"remove":[]}},
{"atUs":537911,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":547911,"change":{"type":"members","member":3,"add":[],"promote":[4,5],"remove":[]}},
{"atUs":861697,"change":{"type":"write","member":1,"value":2}},
{"atUs":861697,"change":{"type":"write","member":3,"value":3}}
] }, { "first": 3, "changes": [
{"atUs":318475,"change":{"type":"write","member":3,"value":1}},
{"atUs":381416,"change":{"type":"members","member":3,"add":[4],"promote":[],"remove":[]}},
{"atUs":450979,"change":{"type":"members","member":3,"add":[5],"promote":[],"remove":[]}},
{"atUs":537911,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":547911,"change":{"type":"members","member":3,"add":[],"promote":[4,5],"remove":[]}},
{"atUs":840697,"change":{"type":"write","member":1,"value":2}},
{"atUs":840697,"change":{"type":"write","member":3,"value":3}}
] }, { "first": 4, "changes": [
{"atUs":318475,"change":{"type":"write","member":3,"value":1}},
{"atUs":381416,"change":{"type":"stop","member":2}},
{"atUs":401416,"change":{"type":"members","member":3,"add":[4],"promote":[],"remove":[]}},
{"atUs":479287,"change":{"type":"members","member":3,"add":[],"promote":[4],"remove":[2]}}
] }], "steps": [[381416,461979],[517657,573657],[860697,919283],[644214,919283],[478287,559372]] },
"paxos": { "runs": [{ "first": 0, "changes": [
{"atUs":125634,"change":{"type":"stop","member":3}},
{"atUs":315613,"change":{"type":"cut","links":[[1,3],[3,1],[1,4],[4,1],[1,5],[5,1],[2,3],[3,2],[2,4],[4,2],[2,5],[5,2]]}},
{"atUs":325613,"change":{"type":"write","member":1,"value":1}},
{"atUs":355613,"change":{"type":"stop","member":1}},
{"atUs":355613,"change":{"type":"cut","links":[]}},
{"atUs":612417,"change":{"type":"start","member":1}}
] }], "steps": [[124634,314613],[370613,611417],[614417,683083]] },
"pbft": { "runs": [{ "first": 0, "changes": [
{"atUs":61000,"change":{"type":"lie","member":1}},
{"atUs":92000,"change":{"type":"write","member":1,"value":1}},
{"atUs":92000,"change":{"type":"write","member":1,"value":2}}
] }, { "first": 1, "changes": [
{"atUs":61000,"change":{"type":"lie","member":1}},
{"atUs":92000,"change":{"type":"write","member":1,"value":1}},
{"atUs":92000,"change":{"type":"write","member":1,"value":2}},
{"atUs":92000,"change":{"type":"write","member":1,"value":3}},
{"atUs":512442,"change":{"type":"read","member":4}}
] }, { "first": 4, "changes": [
{"atUs":61000,"change":{"type":"lie","member":1}},
{"atUs":61000,"change":{"type":"lie","member":2}},
{"atUs":92000,"change":{"type":"write","member":1,"value":1}},
{"atUs":92000,"change":{"type":"write","member":1,"value":2}}
] }], "steps": [[91000,108104],[105711,136711],[337711,505442],[511442,651347],[91000,118674]] }
}`);
