#!/usr/bin/env python3
"""Plans the loss of one node: quorate-sim plan against Pacemaker's crm_simulate, on the same cluster.

One generator writes both inputs. Both are timed in one run, alternating, best of several; ours also
without reading its input. Then the plans are compared: all guests of the lost node are placed, no rule
is broken, nobody else is moved. Fails where a limit of the project is broken.
"""
import json
import os
import re
import resource
import subprocess
import sys
import tempfile
import time

GIB = 1 << 30
LIMITS = {(32, 1000): (10, 64 << 10), (32, 3000): (40, None)}  # milliseconds, KiB
OURS = [(3, 100), (8, 400), (16, 1000), (32, 1000), (32, 3000), (48, 8000), (64, 20000)]
PEER_MOST = 3000  # the peer needs minutes beyond
TRIES = 7
COMBINED, EVERY_VM = "combined rules", "combined rules, one on every VM"


def cluster(nodes, guests, mix=""):
    """Guests dealt out in turn; each tenth is bound to half of the nodes, each twentieth kept apart
    from the one dealt out halfway between. With a `mix`, another tenth has the priorities 100 and 10, half of
    it kept apart from its neighbour and half together with a guest of its node. With EVERY_VM, all guests that
    are not bound have such priorities."""
    combined = mix != ""
    names = ["node%02d" % (i + 1) for i in range(nodes)]
    sids = list(range(100, 100 + guests))
    place = {vmid: names[i % nodes] for i, vmid in enumerate(sids)}
    bound = {vmid: sorted(set(names[i % 2::2]) | {place[vmid]})
             for i, vmid in enumerate(sids) if i % 10 == 0}
    apart = [(vmid, sids[i + 1]) for i, vmid in enumerate(sids[:-1]) if i % 20 == 5]
    ranked = {vmid: (place[vmid], names[(i + 1) % nodes])
              for i, vmid in enumerate(sids) if combined and i % 20 in (8, 12)}
    apart += [(vmid, sids[i + 1]) for i, vmid in enumerate(sids[:-1]) if combined and i % 20 == 8]
    named = set(bound) | set(ranked) | {vmid for pair in apart for vmid in pair}
    together = [(vmid, vmid + nodes) for i, vmid in enumerate(sids[:-nodes])
                if combined and i % 20 == 12 and vmid + nodes not in named]
    if mix == EVERY_VM:
        ranked = {vmid: (place[vmid], names[(i + 1) % nodes]) for i, vmid in enumerate(sids) if vmid not in bound}
    mem = {vmid: (1 + i % 4) * GIB for i, vmid in enumerate(sids)}
    per_node = sum(mem.values()) // nodes
    return {"names": names, "sids": sids, "place": place, "bound": bound, "apart": apart, "mem": mem,
            "ranked": ranked, "together": together, "max_mem": 2 * per_node + 64 * GIB, "lost": names[0]}


def story(c):
    rules = ""
    for vmid, allowed in c["bound"].items():
        rules += "node-affinity: n%d\n\tresources vm:%d\n\tnodes %s\n\tstrict 1\n\n" % (
            vmid, vmid, ",".join(allowed))
    for a, b in c["apart"]:
        rules += "resource-affinity: a%d\n\tresources vm:%d,vm:%d\n\taffinity negative\n\n" % (a, a, b)
    for vmid, (first, second) in c["ranked"].items():
        rules += "node-affinity: p%d\n\tresources vm:%d\n\tnodes %s:100,%s:10\n\n" % (vmid, vmid, first, second)
    for a, b in c["together"]:
        rules += "resource-affinity: t%d\n\tresources vm:%d,vm:%d\n\taffinity positive\n\n" % (a, a, b)
    return json.dumps({
        "name": "plan", "profile": "classic", "lost": [c["lost"]], "rules": rules,
        "nodes": {n: {"power": "on", "network": "on", "maxcpu": 256, "maxmem": c["max_mem"]}
                  for n in c["names"]},
        "services": {"vm:%d" % v: {"node": c["place"][v], "state": "started"} for v in c["sids"]},
        "static_stats": {"vm:%d" % v: {"maxcpu": 1, "maxmem": c["mem"][v]} for v in c["sids"]},
        "datacenter": {"crs": {"ha": "static"}}})


def cib(c):
    out = ['<cib epoch="1" num_updates="1" admin_epoch="0" validate-with="pacemaker-3.0" '
           'have-quorum="1" dc-uuid="2"><configuration><crm_config><cluster_property_set id="p">']
    for key, value in [("stonith-enabled", "false"), ("no-quorum-policy", "ignore"),
                       ("placement-strategy", "balanced"), ("symmetric-cluster", "true"),
                       ("enable-startup-probes", "false")]:
        out.append('<nvpair id="p-%s" name="%s" value="%s"/>' % (key, key, value))
    out.append('</cluster_property_set></crm_config><nodes>')
    for i, name in enumerate(c["names"]):
        out.append('<node id="%d" uname="%s"><utilization id="u%d"><nvpair id="u%d-m" name="memory" '
                   'value="%d"/></utilization></node>' % (i + 1, name, i, i, c["max_mem"] >> 20))
    out.append('</nodes><resources>')
    for v in c["sids"]:
        out.append('<primitive id="vm%d" class="ocf" provider="pacemaker" type="Dummy"><utilization '
                   'id="vm%d-u"><nvpair id="vm%d-um" name="memory" value="%d"/></utilization>'
                   '</primitive>' % (v, v, v, c["mem"][v] >> 20))
    out.append('</resources><constraints>')
    for v, allowed in c["bound"].items():
        for name in c["names"]:
            if name not in allowed:
                out.append('<rsc_location id="l%d-%s" rsc="vm%d" node="%s" score="-INFINITY"/>'
                           % (v, name, v, name))
    for a, b in c["apart"]:
        out.append('<rsc_colocation id="c%d" rsc="vm%d" with-rsc="vm%d" score="-INFINITY"/>' % (a, a, b))
    out.append('</constraints><rsc_defaults><meta_attributes id="r"><nvpair id="r-s" '
               'name="resource-stickiness" value="1000"/></meta_attributes></rsc_defaults>'
               '</configuration><status>')
    on = {name: [] for name in c["names"]}
    for v in c["sids"]:
        on[c["place"][v]].append(v)
    for i, name in enumerate(c["names"]):
        lost = name == c["lost"]
        out.append('<node_state id="%d" uname="%s" in_ccm="%s" crmd="%s" join="%s" expected="%s">'
                   '<lrm id="%d"><lrm_resources>' % (
                       i + 1, name, "false" if lost else "true", "offline" if lost else "online",
                       "down" if lost else "member", "down" if lost else "member", i + 1))
        for v in ([] if lost else on[name]):
            out.append('<lrm_resource id="vm%d" class="ocf" provider="pacemaker" type="Dummy">'
                       '<lrm_rsc_op id="vm%d_last_0" operation="start" operation_key="vm%d_start_0" '
                       'call-id="1" rc-code="0" op-status="0" interval="0" '
                       'crm_feature_set="3.16.2" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8" transition-key='
                       '"1:1:0:00000000-0000-0000-0000-000000000000" transition-magic='
                       '"0:0;1:1:0:00000000-0000-0000-0000-000000000000" on_node="%s"/>'
                       '</lrm_resource>' % (v, v, v, name))
        out.append('</lrm_resources></lrm></node_state>')
    out.append('</status></cib>')
    return "".join(out)


def timed(argv):
    """Milliseconds of processor time, the output, and what was said beside it; others use this machine too."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(argv, capture_output=True, text=True, timeout=1200)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode != 0:
        sys.exit("%s: %s" % (" ".join(argv), done.stderr.strip()))
    ms = 1000 * (after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime)
    return ms, done.stdout, done.stderr


def our_moves(output):
    answer = json.loads(output)
    return {int(m["sid"][3:]): m["to"] for m in answer["moves"]}, answer


def peer_moves(output):
    moves = {}
    for line in output.splitlines():
        found = re.match(r"\s*\*\s*(?:Start|Move|Recover)\s+vm(\d+)\s+\((.*)\)", line)
        if found:
            moves[int(found.group(1))] = found.group(2).split("->")[-1].strip().split()[0]
    return moves


def faults(c, moves):
    """What is wrong with a plan: not placed, a rule broken, a bystander moved, memory exceeded."""
    wrong = []
    on_lost = {v for v in c["sids"] if c["place"][v] == c["lost"]}
    after = {**c["place"], **moves}
    wrong += ["vm:%d is not placed" % v for v in sorted(on_lost - set(moves))]
    wrong += ["vm:%d is moved without need" % v for v in sorted(set(moves) - on_lost)]
    wrong += ["vm:%d is placed on the lost node" % v for v, n in moves.items() if n == c["lost"]]
    wrong += ["vm:%d is on %s, not allowed" % (v, after[v]) for v, ok in c["bound"].items()
              if after[v] not in ok and v in moves]
    wrong += ["vm:%d and vm:%d are both on %s" % (a, b, after[a]) for a, b in c["apart"]
              if after[a] == after[b]]
    wrong += ["vm:%d and vm:%d are not together" % (a, b) for a, b in c["together"] if after[a] != after[b]]
    used = {}
    for v in c["sids"]:
        used[after[v]] = used.get(after[v], 0) + c["mem"][v]
    wrong += ["%s has %d of %d bytes" % (n, u, c["max_mem"]) for n, u in used.items()
              if u > c["max_mem"] and n != c["lost"]]
    return wrong


def measure(build, folder, nodes, guests, peer, mix):
    c = cluster(nodes, guests, mix)
    ours = os.path.join(folder, "story.json")
    theirs = os.path.join(folder, "cib.xml")
    with open(ours, "w") as f:
        f.write(story(c))
    row = {"nodes": nodes, "guests": guests, "plan_ms": 1e9, "ours_ms": 1e9, "peer_ms": None}
    with_peer = peer and guests <= PEER_MOST
    if with_peer:
        with open(theirs, "w") as f:
            f.write(cib(c))
    for i in range(TRIES):
        ms, output, aside = timed([build + "/quorate-sim", "plan", "--json", ours])
        moves, answer = our_moves(output)
        row["ours_ms"] = min(row["ours_ms"], ms)
        row["plan_ms"] = min(row["plan_ms"], float(re.search(r"decided in ([0-9.]+) ms", aside).group(1)))
        row["peak_kib"] = answer["peak_kib"]
        if with_peer and (i == 0 or guests < 1000):
            ms, output, _ = timed(["crm_simulate", "--run", "--xml-file", theirs])
            row["peer_ms"] = ms if row["peer_ms"] is None else min(row["peer_ms"], ms)
            row["peer_faults"] = faults(c, peer_moves(output))
    row["faults"] = faults(c, moves)
    return row


def plot(rows, path):
    """Time to plan over guests, both axes by powers of ten."""
    import math
    w, h, pad = 720, 420, 60

    def x(v):
        return pad + (math.log10(v) - 2) / 2.5 * (w - 2 * pad)

    def y(v):
        return h - pad - (math.log10(max(v, 0.1)) + 1) / 6 * (h - 2 * pad)
    out = ['<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" '
           'font-size="12"><rect width="100%%" height="100%%" fill="white"/>' % (w, h)]
    for n in (100, 1000, 10000):
        out.append('<text x="%d" y="%d" text-anchor="middle">%d guests</text>' % (x(n), h - pad + 20, n))
    for ms in (0.1, 1, 10, 100, 1000, 10000, 100000):
        out.append('<text x="%d" y="%d" text-anchor="end">%g ms</text><path d="M%d %dH%d" '
                   'stroke="#ddd"/>' % (pad - 4, y(ms) + 4, ms, pad, y(ms), w - pad))
    for key, colour, label in (("plan_ms", "#0a6", "quorate: plan"),
                               ("ours_ms", "#06c", "quorate: read and plan"),
                               ("peer_ms", "#c30", "crm_simulate: read and plan")):
        points = [(x(r["guests"]), y(r[key])) for r in rows if r[key] is not None]
        if points:
            out.append('<polyline fill="none" stroke="%s" stroke-width="2" points="%s"/>' % (
                colour, " ".join("%.1f,%.1f" % p for p in points)))
            out.append('<text x="%.1f" y="%.1f" fill="%s" text-anchor="end">%s</text>' % (
                points[-1][0], points[-1][1] - 8, colour, label))
    with open(path, "w") as f:
        f.write("".join(out) + "</svg>\n")


def main():
    build = sys.argv[1] if len(sys.argv) > 1 else "build"
    sizes = [tuple(map(int, s.split("x"))) for s in sys.argv[2:]] or OURS
    peer = subprocess.run(["which", "crm_simulate"], capture_output=True).returncode == 0
    if not peer:
        print("crm_simulate is not here (Debian package pacemaker-cli-utils): ours alone")
    print("%6s %7s %12s %12s %14s %9s  %s" % ("nodes", "guests", "plan ms", "+read ms",
                                              "peer +read ms", "KiB", "plans"))
    rows, bad = [], 0
    with tempfile.TemporaryDirectory() as folder:
        mixed = [(*s, mix) for mix in (COMBINED, EVERY_VM) for s in sizes if s in LIMITS]
        for nodes, guests, mix in [(*s, "") for s in sizes] + mixed:
            row = measure(build, folder, nodes, guests, peer and not mix, mix)
            rows += [] if mix else [row]
            verdict = "ours ok" if not row["faults"] else "OURS: " + row["faults"][0]
            verdict += " (%s)" % mix if mix else ""
            if row["peer_ms"] is not None:
                verdict += ", peer's ok" if not row["peer_faults"] else (
                    ", peer's: %d faults, such as %s" % (len(row["peer_faults"]),
                                                         row["peer_faults"][0]))
            limit, most = LIMITS.get((nodes, guests), (None, None))
            if limit and row["plan_ms"] > limit or most and row["peak_kib"] > most:
                verdict += "; LIMIT %s ms, %s KiB BROKEN" % (limit, most)
                bad = 1
            bad |= bool(row["faults"])
            print("%6d %7d %12.2f %12.2f %14s %9d  %s" % (
                nodes, guests, row["plan_ms"], row["ours_ms"],
                "-" if row["peer_ms"] is None else "%.0f" % row["peer_ms"], row["peak_kib"], verdict),
                flush=True)
    plot(rows, os.path.join(build, "plan.svg"))
    print("plot: %s/plan.svg; repeat: bench/plan.sh %s" % (build, build))
    sys.exit(bad)


if __name__ == "__main__":
    main()
