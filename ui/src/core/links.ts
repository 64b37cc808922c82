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

const hears = (ends: readonly LinkEnd[], node: string, peer: string) =>
    ends.some((end) => end.node === node && end.up.includes(peer));

/** What @end is worth to the nodes that are @online. One that is there and was heard on no link has only just come. */
export function reach(end: LinkEnd, ends: readonly LinkEnd[], online: readonly string[]) {
    const there = (peers: string[]) => peers.filter((peer) => online.includes(peer));
    const down = there(end.down).filter((peer) => hears(ends, end.node, peer));
    const unknown = there([...end.unknown, ...end.down]).filter((peer) => !down.includes(peer));
    return { up: there(end.up), down, unknown };
}
