/** German for the verdict. Its findings are in de-findings.ts. */
export const deVerdict: Record<string, string> = {
    'Safe, apart from {n} accepted {n:risk|risks}': 'Sicher, bis auf {n} {n:akzeptiertes Risiko|akzeptierte Risiken}',
    'This verdict is {age} old: no newer one has arrived': 'Dieses Urteil ist {age} alt: Ein neueres kam nicht an',
    '{n} more of this kind': '{n} {n:weiterer|weitere} dieser Art',
    Accept: 'Akzeptieren',
    Reopen: 'Wieder öffnen',
    'Accept {n:this risk|these risks}': '{n:Dieses Risiko|Diese Risiken} akzeptieren',
    'An accepted finding does not count for the verdict until its facts change.':
        'Ein akzeptierter Befund zählt nicht für das Urteil, bis sich seine Fakten ändern.',
    'The cluster survives the loss of any {n:one node|two nodes}':
        'Der Cluster übersteht den Ausfall {n:jedes einzelnen Knotens|zweier beliebiger Knoten}',
    'The VMs under HA survive the loss of any {n:one node|two nodes}':
        'Die HA-VMs überstehen den Ausfall {n:jedes einzelnen Knotens|zweier beliebiger Knoten}',
    'No VM would restart: the cluster has no quorum': 'Keine VM würde neu starten: Der Cluster hat kein Quorum',
    'It concerns {n:VM|VMs} {vmids}.': 'Das betrifft {n:VM|die VMs} {vmids}.',
    'The same applies to {n:VM|VMs} {vmids}.': 'Dasselbe gilt für {n:VM|die VMs} {vmids}.',
    'The same applies to {nodes}.': 'Dasselbe gilt für {nodes}.',
    'Run on {node}:': 'Auf {node} ausführen:',
    'Show each ({n})': 'Einzeln zeigen ({n})',
    'Hide each': 'Zusammenfassen',
    'All {n} findings of this kind': 'Alle {n} Befunde dieser Art',
    'Accepted by {user} on {time}: {reason}': 'Von {user} am {time} akzeptiert: {reason}',
    'This needs Sys.Modify on /': 'Dafür ist Sys.Modify auf / nötig',
    'Replicates the local disks of {n} {n:VM|VMs}.': 'Repliziert die lokalen Platten von {n} {n:VM|VMs}.',
    'Replicate {name}': '{name} replizieren',
    'Replicates its local disks, so that HA can restart it on another node.':
        'Repliziert ihre lokalen Platten, damit HA sie auf einem anderen Knoten neu starten kann.',
};
