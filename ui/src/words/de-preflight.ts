/** German for the consequences of an action. */
export const dePreflight: Record<string, string> = {
    'The action will be refused.': 'Die Aktion wird abgelehnt.',
    'The cluster will lose quorum without {node}.': 'Ohne {node} verliert der Cluster das Quorum.',
    '{guest} will be killed when the cluster loses quorum.':
        '{guest} wird hart beendet, wenn der Cluster das Quorum verliert.',
    '{guest} will be suspended until the cluster has quorum again.':
        '{guest} wird angehalten, bis der Cluster wieder ein Quorum hat.',
    '{guest} will lose its configuration.': '{guest} verliert ihre Konfiguration.',
    '{guest} will be left on {node}, outside the cluster.': '{guest} bleibt auf {node} zurück, außerhalb des Clusters.',
    '{guest} will not be able to start again.': '{guest} kann danach nicht mehr starten.',
    '{guest} will not be able to migrate from {node}.': '{guest} kann nicht von {node} migrieren.',
    'The consequences of this action are not fully known.': 'Die Folgen dieser Aktion sind nicht vollständig bekannt.',
    'Contradiction: {rule}: {reason}': 'Widerspruch: {rule}: {reason}',
    '{guest} will be shut down, and will not start with {node}: it has neither HA nor Start at boot.':
        '{guest} wird heruntergefahren und startet nicht mit {node}: Sie hat weder HA noch den Start beim Booten.',
    '{guest} will be shut down.': '{guest} wird heruntergefahren.',
    '{guest} will be shut down until {node} is back.': '{guest} wird heruntergefahren, bis {node} zurück ist.',
    '{guest} will be shut down, and will start on another node.':
        '{guest} wird heruntergefahren und startet auf einem anderen Knoten.',
    '{guest} will be shut down, and will start on {target}.': '{guest} wird heruntergefahren und startet auf {target}.',
    '{guest} will not be protected by HA any more.': '{guest} wird nicht mehr durch HA geschützt.',
    '{guest} would not restart if {node} fails.': '{guest} würde nicht neu starten, wenn {node} ausfällt.',
    '{guest} would not restart if {node} fails while {while} is out of service.':
        '{guest} würde nicht neu starten, wenn {node} ausfällt, solange {while} außer Betrieb ist.',
    "{guest} would not restart if failure domain '{domain}' fails.":
        "{guest} würde nicht neu starten, wenn der Ausfallbereich '{domain}' ausfällt.",
    "{guest} would not restart if failure domain '{domain}' fails while {while} is out of service.":
        "{guest} würde nicht neu starten, wenn der Ausfallbereich '{domain}' ausfällt, während {while} außer Betrieb ist.",
    "The cluster would lose quorum if failure domain '{domain}' fails.":
        "Der Cluster würde das Quorum verlieren, wenn der Ausfallbereich '{domain}' ausfällt.",
    'The cluster would lose quorum if {nodes} fails.': 'Der Cluster würde das Quorum verlieren, wenn {nodes} ausfällt.',
    '{guest} will not be replicated to {node} any more.': '{guest} wird nicht mehr nach {node} repliziert.',
    '{guest} will not be backed up by any job.': '{guest} wird von keinem Auftrag mehr gesichert.',
    "{guest} will lose access to the volume '{volume}'.": "{guest} verliert den Zugriff auf das Volume '{volume}'.",
    "Backup job '{job}' will fail without the storage '{storage}'.":
        "Der Sicherungsauftrag '{job}' schlägt ohne den Speicher '{storage}' fehl.",
    "No job will back up the cluster's configuration.": 'Kein Auftrag sichert mehr die Konfiguration des Clusters.',
    "This node will lose its definition of the storage '{storage}'.":
        "Dieser Knoten verliert seine Definition des Speichers '{storage}'.",
    "This node will lose its backup job '{job}'.": "Dieser Knoten verliert seinen Sicherungsauftrag '{job}'.",
    "This node will lose its user '{user}'.": "Dieser Knoten verliert seinen Benutzer '{user}'.",
    'The VMs on {node} will have more memory than the node has for them.':
        'Die VMs auf {node} haben dann mehr Arbeitsspeicher, als der Knoten für sie hat.',
    '{guest} stays on {node}: its failback is off.': '{guest} bleibt auf {node}: Ihr Failback ist ausgeschaltet.',
    '{guest} stays on {node}: {reason}': '{guest} bleibt auf {node}: {reason}',
    'Some facts are missing or stale.': 'Einige Angaben fehlen oder sind veraltet.',
    '{guest} will migrate to another node.': '{guest} migriert auf einen anderen Knoten.',
    '{guest}: {node} → {target}': '{guest}: {node} → {target}',
    'Only what you are permitted to see is listed.': 'Aufgeführt ist nur, was Sie sehen dürfen.',
    'This stops no VM, and leaves none unprotected.': 'Dadurch wird keine VM gestoppt, und keine verliert ihren Schutz.',
    'Checking the consequences…': 'Die Folgen werden geprüft…',
    '{n} {n:VM runs|VMs run} there.': 'Dort {n:läuft|laufen} {n} {n:VM|VMs}.',
    'The replica on {node} is deleted.': 'Das Replikat auf {node} wird gelöscht.',
};

/** The reasons that the server gives for them (core/retell.ts). */
export const dePreflightReasons: Record<string, string> = {
    '%s is down': '%1 ist nicht in Betrieb',
    '%s and %s are down': '%1 und %2 sind nicht in Betrieb',
    'the other nodes have too few votes': 'die anderen Knoten haben zu wenige Stimmen',
    'the cluster has no quorum': 'der Cluster hat kein Quorum',
    'no VM starts without quorum': 'ohne Quorum startet keine VM',
    'it is not under HA': 'sie steht nicht unter HA',
    'HA is requested to stop it': 'HA soll sie stoppen',
    "the shutdown policy is '%s'": "die Richtlinie für das Herunterfahren ist '%1'",
    'no other node is left': 'es bleibt kein anderer Knoten',
    'its replica is on %s': 'ihr Replikat liegt auf %1',
    'its rules leave no node with a replica': 'ihre Regeln lassen keinen Knoten mit einem Replikat übrig',
    'the check took more than %s s': 'die Prüfung dauerte länger als %1 s',
};
