/** Suspended VMs and self-fencing. */
export const deSuspend: Record<string, string> = {
    '{node} has suspended its HA VMs since {time}: {vms}. Each resumes when quorum returns, unless it was recovered on another node by then.':
        '{node} hat seine HA-VMs seit {time} angehalten: {vms}. Jede läuft weiter, sobald das Quorum zurück ist, sofern sie bis dahin nicht auf einem anderen Knoten wiederhergestellt wurde.',
    'In that case this node resets.': 'In diesem Fall wird dieser Knoten zurückgesetzt.',
    'Outages and self-fencing': 'Ausfälle und Self-Fencing',
};
