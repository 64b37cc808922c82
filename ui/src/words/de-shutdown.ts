/** The shutdown of the whole cluster. */
export const deShutdown: Record<string, string> = {
    'Cluster shutdown': 'Herunterfahren des Clusters',
    'Cluster startup': 'Hochfahren des Clusters',
    'Shut down the cluster': 'Cluster herunterfahren',
    'disarming HA': 'deaktiviert HA',
    'stopping its VMs': 'stoppt seine VMs',
    'replicating the last changes': 'repliziert die letzten Änderungen',
    'waiting for the other nodes': 'wartet auf die anderen Knoten',
    'powering off': 'schaltet sich aus',
    'starting its VMs': 'startet seine VMs',
    '{step}. VM {vmid} {name} stops on {node}': '{step}. VM {vmid} {name} wird auf {node} gestoppt',
    'These nodes power off: {nodes}. This cannot be cancelled.':
        'Diese Knoten werden ausgeschaltet: {nodes}. Das lässt sich nicht abbrechen.',
    'Seconds until the power-off': 'Sekunden bis zum Ausschalten',
    'Seconds to wait for nodes at power-on': 'Wartezeit auf Knoten beim Einschalten in Sekunden',
    'The nodes power off by {time}.': 'Die Knoten werden bis {time} ausgeschaltet.',
    'A shutdown stops all VMs and nodes. The VMs start again at the next power-on.':
        'Das Herunterfahren stoppt alle VMs und Knoten. Beim nächsten Einschalten starten die VMs wieder.',
};
