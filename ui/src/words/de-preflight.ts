/** German for the consequences of an action. */
export const dePreflight: Record<string, string> = {
    'The consequences of this action are not fully known.': 'Die Folgen dieser Aktion sind nicht vollständig bekannt.',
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
    "the shutdown policy is '%s'": "die Richtlinie für das Herunterfahren ist '%1'",
    'no other node is left': 'es bleibt kein anderer Knoten',
    'its replica is on %s': 'ihr Replikat liegt auf %1',
    'its rules leave no node with a replica': 'ihre Regeln lassen keinen Knoten mit einem Replikat übrig',
    'the check took more than %s s': 'die Prüfung dauerte länger als %1 s',
};
