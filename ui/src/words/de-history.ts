/** German for the configuration history. */
export const deHistory: Record<string, string> = {
    'Change History': 'Änderungsverlauf',
    'Not reverted: {text}': 'Nicht zurückgenommen: {text}',
    'Revert revision {revision}': 'Revision {revision} zurücknehmen',
    'There is nothing to revert.': 'Es gibt nichts zurückzunehmen.',
    'Revision {revision}': 'Revision {revision}',
    Revision: 'Revision',
    'Filter changes': 'Änderungen filtern',
    'Filter: user, node, command or file': 'Filter: Benutzer, Knoten, Befehl oder Datei',
    'No change matches the filter.': 'Keine Änderung passt zum Filter.',
    'No changes are recorded.': 'Es sind keine Änderungen aufgezeichnet.',
    Command: 'Befehl',
    Files: 'Dateien',
    Diff: 'Diff',
    'Load older changes': 'Ältere Änderungen laden',
};
