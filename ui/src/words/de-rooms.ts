/** Failure domains, and keep-separate as a preference. */
export const deRooms: Record<string, string> = {
    'Failure domains': 'Ausfallbereiche',
    'Without a label': 'Ohne Zuordnung',
    'Each of these nodes is its own domain.': 'Jeder dieser Knoten ist ein eigener Bereich.',
    '{votes} of {all} votes, {n} running {n:VM|VMs}': '{votes} von {all} Stimmen, {n} laufende {n:VM|VMs}',
    '{n} {n:VM restarts|VMs restart} in about {s} s.': '{n} {n:VM startet|VMs starten} in etwa {s} s neu.',
    'Also by failure domain': 'Auch nach Ausfallbereich',
    'The VMs prefer different failure domains, above priority and load.':
        'Die VMs bevorzugen verschiedene Ausfallbereiche, vor Priorität und Last.',
    'Never on the same node. Otherwise they share one if no other is left.':
        'Nie auf demselben Knoten. Sonst teilen sie sich einen, wenn kein anderer übrig ist.',
    'by failure domain': 'nach Ausfallbereich',
    'if possible': 'wenn möglich',
    'HA will then migrate {sid} to {node}, because the rule {rules} prefers to keep its VMs separate.':
        'HA migriert danach {sid} nach {node}, weil die Regel {rules} ihre VMs möglichst getrennt hält.',
};
