/** A shared link names a step, as in lessons/quorums.html#2. This script redirects to that step in the lab. */
const [, lesson, step] = /([\w-]+)(?:\.html)?#(\d+)$/.exec(location.pathname + location.hash) ?? [];
if (lesson !== undefined) location.replace(`../#lessons/${lesson}/${step}`);
