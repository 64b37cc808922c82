/** Suspended VMs and self-fencing. */
export const deSuspend: Record<string, string> = {
    '{node} has suspended its HA VMs since {time}: {vms}. Each resumes when quorum returns, unless it was recovered on another node by then.':
        '{node} hat seine HA-VMs seit {time} angehalten: {vms}. Jede läuft weiter, sobald das Quorum zurück ist, sofern sie bis dahin nicht auf einem anderen Knoten wiederhergestellt wurde.',
    'In that case this node resets.': 'In diesem Fall wird dieser Knoten zurückgesetzt.',
    'VMs that a network outage would kill': 'VMs, die ein Netzausfall beenden würde',
    'VM {vmid} on {node}: {reason}': 'VM {vmid} auf {node}: {reason}',
    'VM {vmid} on {node}, if QEMU does not finish its writes in time: {reason}':
        'VM {vmid} auf {node}, falls QEMU seine Schreibvorgänge nicht rechtzeitig abschließt: {reason}',
    'Outages and self-fencing': 'Ausfälle und Self-Fencing',
};
