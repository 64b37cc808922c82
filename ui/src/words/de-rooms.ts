/** Failure domains, and keep-separate as a preference. */
export const deRooms: Record<string, string> = {
    'Failure domains': 'Ausfallbereiche',
    'Without a label': 'Ohne Zuordnung',
    'Each of these nodes is its own domain.': 'Jeder dieser Knoten ist ein eigener Bereich.',
    '{votes} of {all} votes, {n} running {n:VM|VMs}': '{votes} von {all} Stimmen, {n} laufende {n:VM|VMs}',
    '{n} {n:VM restarts|VMs restart} in about {s} s.': '{n} {n:VM startet|VMs starten} in etwa {s} s neu.',
    'All HA VMs would stop: it holds half of the votes, and there is no witness.':
        'Alle HA-VMs würden anhalten: Er hat die Hälfte der Stimmen, und es gibt keinen Witness.',
    'All HA VMs would stop: it holds most of the votes.':
        'Alle HA-VMs würden anhalten: Er hat die Mehrheit der Stimmen.',
    'All HA VMs would stop: votes of the other domains are missing.':
        'Alle HA-VMs würden anhalten: Es fehlen Stimmen der anderen Bereiche.',
    'VM {vmid} would not restart: it has no replica outside this domain.':
        'VM {vmid} würde nicht neu starten: Sie hat kein Replikat außerhalb dieses Bereichs.',
    'VM {vmid} would not restart: {why}.': 'VM {vmid} würde nicht neu starten: {why}.',
    'The other HA VMs would be suspended while they wait for the witness.':
        'Die anderen HA-VMs würden angehalten, während sie auf den Witness warten.',
    'It is unknown in which domain the shared storage "{storage}" stands.':
        'Es ist unbekannt, in welchem Bereich der gemeinsame Speicher „{storage}“ steht.',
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
