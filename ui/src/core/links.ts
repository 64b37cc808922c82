/** Corosync's links, from what each node tells of its own ends: a row of /cluster/links. */
export interface LinkEnd {
    node: string;
    link: number;
    address: string;
    up: string[];
    down: string[];
    unknown: string[];
    flapping?: number | boolean;
}

export interface Break {
    link: number;
    node: string;
    peers: string[];
}

const hears = (ends: readonly LinkEnd[], node: string, peer: string) =>
    ends.some((end) => end.node === node && end.up.includes(peer));

/** What @end is worth to the nodes that are @online. One that is there and was heard on no link has only just come. */
export function reach(end: LinkEnd, ends: readonly LinkEnd[], online: readonly string[]) {
    const there = (peers: string[]) => peers.filter((peer) => online.includes(peer));
    const down = there(end.down).filter((peer) => hears(ends, end.node, peer));
    const unknown = there([...end.unknown, ...end.down]).filter((peer) => !down.includes(peer));
    return { up: there(end.up), down, unknown };
}

/** Links that are down between nodes which another one holds together. A pulled cable is one line, at its node. */
export function breaks(ends: readonly LinkEnd[], online: readonly string[]): Break[] {
    /* The two ends look at different moments: one of them may have seen it come up already. */
    const isDenied = ({ node, link }: LinkEnd, peer: string) =>
        ends.some((end) => end.node === peer && end.link === link && end.up.includes(node));
    const all = ends
        .filter((end) => online.includes(end.node))
        .map((end) => ({
            link: end.link,
            node: end.node,
            peers: reach(end, ends, online).down.filter((peer) => !isDenied(end, peer)),
        }))
        .sort((a, b) => b.peers.length - a.peers.length);
    const told: Break[] = [];
    for (const { link, node, peers } of all) {
        const isTold = (peer: string) =>
            told.some((one) => one.link === link && one.node === peer && one.peers.includes(node));
        const rest = peers.filter((peer) => !isTold(peer));
        if (rest.length > 0) told.push({ link, node, peers: rest });
    }
    return told;
}

/** Nodes that are there and say nothing of their links. */
export const untold = (ends: readonly LinkEnd[], online: readonly string[]): string[] =>
    online.length < 2
        ? []
        : online.filter((node) => !ends.some((end) => end.node === node && end.up.length + end.down.length > 0));
