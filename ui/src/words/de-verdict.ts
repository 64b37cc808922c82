import type { Sayings } from '../core/retell.ts';

/** German for the verdict and its findings. */
export const deVerdict: Record<string, string> = {
    'Safe, apart from {n} accepted {n:risk|risks}': 'Sicher, bis auf {n} {n:akzeptiertes Risiko|akzeptierte Risiken}',
    'This verdict is {age} old: no newer one has arrived': 'Dieses Urteil ist {age} alt: Ein neueres kam nicht an',
    '{n} more of this kind': '{n} {n:weiterer|weitere} dieser Art',
    Accept: 'Akzeptieren',
    Reopen: 'Wieder öffnen',
    'Accept this risk': 'Dieses Risiko akzeptieren',
    'It does not count for the verdict until its facts change.':
        'Es zählt nicht für das Urteil, bis sich seine Fakten ändern.',
    'All {n} findings of this kind': 'Alle {n} Befunde dieser Art',
    'Accepted by {user} on {time}: {reason}': 'Von {user} am {time} akzeptiert: {reason}',
    'This needs Sys.Modify on /': 'Dafür ist Sys.Modify auf / nötig',
    'Replicate {name}': '{name} replizieren',
    'Replicates its local disks, so that HA can restart it on another node.':
        'Repliziert ihre lokalen Platten, damit HA sie auf einem anderen Knoten neu starten kann.',
};

/** German for the server's statements. */
export const deStatements: Sayings = Object.fromEntries([
    ['The cluster survives the loss of any one node', 'Der Cluster übersteht den Ausfall jedes einzelnen Knotens'],
    ['The cluster survives the loss of any two nodes', 'Der Cluster übersteht den Ausfall zweier beliebiger Knoten'],
    ['The VMs under HA survive the loss of any one node', 'Die HA-VMs überstehen den Ausfall jedes einzelnen Knotens'],
    [
        'The VMs under HA survive the loss of any two nodes',
        'Die HA-VMs überstehen den Ausfall zweier beliebiger Knoten',
    ],
    ['VM %s would not restart if %s fails: %t', 'VM %1 würde nicht neu starten, wenn %2 ausfällt: %3'],
    ['VM %s would not restart if %s and %s fail: %t', 'VM %1 würde nicht neu starten, wenn %2 und %3 ausfallen: %4'],
    ['VM %s would not run: %t', 'VM %1 würde nicht laufen: %2'],
    ['VM %s might not restart if %s fails: %t', 'VM %1 startet vielleicht nicht neu, wenn %2 ausfällt: %3'],
    ['it is not protected by HA', 'sie ist nicht durch HA geschützt'],
    ['its disk is only on that node', 'ihre Platte liegt nur auf diesem Knoten'],
    ['its disk is only on its own node', 'ihre Platte liegt nur auf ihrem eigenen Knoten'],
    ['its disks are only on its own node', 'ihre Platten liegen nur auf ihrem eigenen Knoten'],
    ['it is in HA state error', 'sie ist im HA-Zustand error'],
    ['HA is disarmed', 'HA ist entschärft'],
    ['HA has not taken over the running VM yet', 'HA hat die laufende VM noch nicht übernommen'],
    ['quorate-crmd works on none of the remaining nodes', 'auf keinem übrigen Knoten arbeitet quorate-crmd'],
    [
        'HA VMs would stop and no VM could start if %t fails: %t',
        'HA-VMs würden anhalten und keine VM könnte starten, wenn %1 ausfällt: %2',
    ],
    ['too few votes would remain for quorum', 'es blieben zu wenige Stimmen für das Quorum'],
    ['%s or %s', '%1 oder %2'],
    ['%s, %s or %s', '%1, %2 oder %3'],
    ['VMs could run out of memory if %s fails: %t', 'VMs könnte der Arbeitsspeicher ausgehen, wenn %1 ausfällt: %2'],
    [
        'No VM would restart if a node fails: HA is disarmed',
        'Keine VM würde nach einem Ausfall neu starten: HA ist entschärft',
    ],
    ['No VM would restart: the cluster has no quorum', 'Keine VM würde neu starten: Der Cluster hat kein Quorum'],
    [
        'No VM would restart if %s fails: it is the only node',
        'Keine VM würde neu starten, wenn %1 ausfällt: Es ist der einzige Knoten',
    ],
    ['A failover cannot count on %s: %t', 'Ein Failover kann nicht auf %1 zählen: %2'],
    ['It is unknown whether a failover would work: %t', 'Es ist unbekannt, ob ein Failover gelänge: %1'],
    ['Node %s is down', 'Knoten %1 ist ausgefallen'],
    ['VM %s should run, but does not', 'VM %1 sollte laufen, läuft aber nicht'],
    ['VM %s is in HA state error', 'VM %1 ist im HA-Zustand error'],
    ['The recovery of VM %s is blocked: %t', 'Die Wiederherstellung von VM %1 ist blockiert: %2'],
    [
        "VM %s is suspended on node '%s', which has lost its HA lease",
        'VM %1 ist auf %2 angehalten: Der Knoten hat seine HA-Lease verloren',
    ],
    [
        'HA may not notice if VM %s hangs: no guest agent has responded to its probe',
        'HA bemerkt vielleicht nicht, wenn VM %1 hängt: Kein Gast-Agent hat auf die Probe geantwortet',
    ],
    ["VM %s is paused on node '%s': %t", 'VM %1 ist auf %2 angehalten: %3'],
    ["Storage '%s' is offline on node '%s'", 'Speicher %1 ist auf %2 offline'],
    ["Corosync link %s of node '%s' is down", 'Corosync-Link %1 von %2 ist ausgefallen'],
    ["Corosync link %s of node '%s' is flapping", 'Corosync-Link %1 von %2 flattert'],
    ["Replication job %s to node '%s' fails", 'Replikationsauftrag %1 nach %2 schlägt fehl'],
    ['Replication job %s has no usable replica: %t', 'Replikationsauftrag %1 hat kein brauchbares Replikat: %2'],
    ["Node '%s' has no quorum: %t", 'Knoten %1 hat kein Quorum: %2'],
    ["Node '%s' is in maintenance", 'Knoten %1 ist in Wartung'],
    [
        'All HA VMs would be interrupted if one network fails: Corosync has only one link',
        'Alle HA-VMs würden unterbrochen, wenn ein Netz ausfällt: Corosync hat nur einen Link',
    ],
    ['The watchdog of %s has not been tested', 'Der Watchdog von %1 wurde nicht geprüft'],
    [
        "Node '%s': KVM is not available, so VMs run in slow emulation",
        'Knoten %1: KVM fehlt, VMs laufen daher langsam emuliert',
    ],
    ['The test resets the node.', 'Die Prüfung setzt den Knoten zurück.'],
    [
        'VM %s would lose writes in a failover: its replica is not in sync',
        'VM %1 würde bei einem Failover Schreibvorgänge verlieren: Ihr Replikat ist nicht synchron',
    ],
    [
        'VM %s would lose more than max-loss allows in a failover: its newest replica is %t old',
        'VM %1 würde bei einem Failover mehr verlieren, als max-loss erlaubt: Ihr neuestes Replikat ist %2 alt',
    ],
    [
        'VM %s has missed runs of job %s: its replica on %s is %t old',
        'VM %1 hat Läufe des Auftrags %2 verpasst: Ihr Replikat auf %3 ist %4 alt',
    ],
    [
        'VM %s is not backed up: no backup job selects it',
        'VM %1 wird nicht gesichert: Kein Sicherungsauftrag erfasst sie',
    ],
    ['The backups of VM %s contain no disk', 'Die Sicherungen der VM %1 enthalten keine Festplatte'],
    [
        'VM %s is backed up only to the node that has its disks',
        'VM %1 wird nur auf den Knoten gesichert, auf dem ihre Festplatten liegen',
    ],
    [
        "The cluster's configuration has no backup: its job has not succeeded yet",
        'Die Konfiguration des Clusters hat keine Sicherung: Ihr Auftrag war noch nicht erfolgreich',
    ],
    [
        'VM %s has no backup, although a job selects it',
        'VM %1 hat keine Sicherung, obwohl ein Auftrag sie auswählt',
    ],
    [
        'The last backup of VM %s cannot be checked: storage %s is disabled',
        'Die letzte Sicherung von VM %1 lässt sich nicht prüfen: Der Speicher %2 ist deaktiviert',
    ],
    [
        'VM %s has no backup: its last one on storage %s is missing or damaged',
        'VM %1 hat keine Sicherung: Ihre letzte auf dem Speicher %2 fehlt oder ist beschädigt',
    ],
    ['VM %s has missed a backup: its last one is %t old', 'VM %1 hat eine Sicherung verpasst: Ihre letzte ist %2 alt'],
    [
        "No backup job includes the cluster's configuration",
        'Kein Sicherungsauftrag erfasst die Konfiguration des Clusters',
    ],
    [
        'No notification target has ever worked, so a fault would go unnoticed',
        'Kein Benachrichtigungsziel hat je funktioniert, ein Fehler bliebe also unbemerkt',
    ],
    [
        'A failover would go unnoticed: no matcher sends fences to a target that has worked',
        'Ein Failover bliebe unbemerkt: Kein Matcher sendet Fencing an ein Ziel, das funktioniert hat',
    ],
    [
        'VM %s has confine: 0, so a flaw in QEMU would give its guest the whole cluster',
        'VM %1 hat confine: 0, daher gäbe ein Fehler in QEMU ihrem Gast den ganzen Cluster',
    ],
    [
        'VM %s is not confined until its next start or migration: its QEMU runs as root',
        'VM %1 ist bis zu ihrem nächsten Start oder ihrer nächsten Migration nicht abgeschottet: Ihr QEMU läuft als root',
    ],
    [
        'VM %s cannot start or fail over: its args need root',
        'VM %1 kann weder starten noch übernommen werden: Ihre args brauchen root',
    ],
    ['The %t of %s is unknown: %t', '%1 von %2 ist unbekannt: %3'],
    ['state of the storages, links and replicas', 'Der Zustand der Speicher, Links und Replikate'],
    ['HA state', 'Der HA-Zustand'],
    ['The state of %s is unknown: %t', 'Der Zustand von %1 ist unbekannt: %2'],
    ['The storages of %s are unknown: %t', 'Die Speicher von %1 sind unbekannt: %2'],
    ['The links of %s are unknown: %t', 'Die Links von %1 sind unbekannt: %2'],
    ['The disks and pools of %s are unknown: %t', 'Die Platten und Pools von %1 sind unbekannt: %2'],
    ['%s last reported %t ago', '%1 hat sich zuletzt vor %2 gemeldet'],
    ['%s has not reported yet', '%1 hat sich noch nicht gemeldet'],
]);
