/** Suspended VMs and self-fencing. */
export const deSuspend: Record<string, string> = {
    '{node} has suspended its HA VMs since {time}: {vms}. Each resumes when quorum returns, unless it was recovered on another node by then.':
        '{node} hat seine HA-VMs seit {time} angehalten: {vms}. Jede läuft weiter, sobald das Quorum zurück ist, sofern sie bis dahin nicht auf einem anderen Knoten wiederhergestellt wurde.',
    'The cluster had lost quorum, and waits for {nodes} before it recovers VMs from there: {time} left.':
        'Der Cluster hatte das Quorum verloren und wartet auf {nodes}, bevor er VMs von dort wiederherstellt: noch {time}.',
    'End the grace': 'Karenzzeit beenden',
    'The HA VMs of the missing nodes start on other nodes. Any that are only suspended there lose their memory.':
        'Die HA-VMs der fehlenden Knoten starten auf anderen Knoten. VMs, die dort nur angehalten sind, verlieren ihren Arbeitsspeicher.',
    'Recover now': 'Jetzt wiederherstellen',
    'In that case this node resets.': 'In diesem Fall wird dieser Knoten zurückgesetzt.',
    'VMs that a network outage would kill': 'VMs, die ein Netzausfall beenden würde',
    'VM {vmid} on {node}: {reason}': 'VM {vmid} auf {node}: {reason}',
    'VM {vmid} on {node}, if QEMU does not finish its writes in time: {reason}':
        'VM {vmid} auf {node}, falls QEMU seine Schreibvorgänge nicht rechtzeitig abschließt: {reason}',
    'Outages and self-fencing': 'Ausfälle und Self-Fencing',
};
