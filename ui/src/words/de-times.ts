/** HA times and Corosync's links. */
export const deTimes: Record<string, string> = {
    Times: 'Zeiten',
    'Tolerance without quorum': 'Toleranz ohne Quorum',
    'Watchdog reset by': 'Watchdog-Reset spätestens nach',
    'Failover time': 'Failover-Zeit',
    'Watchdog device': 'Watchdog-Gerät',
    '{now}, changing to {next}': '{now}, wird zu {next}',
    '{driver}, not tested': '{driver}, nicht getestet',
    '{driver} failed its test': '{driver} hat den Test nicht bestanden',
    '{driver}, fired after {fired} with a timeout of {timeout}':
        '{driver}, nach {fired} ausgelöst bei einem Timeout von {timeout}',
    'The option “{setting}” would shorten the failover to {failover}.':
        'Die Option „{setting}“ würde das Failover auf {failover} verkürzen.',
    'Corosync’s token is long: {setting} in corosync.conf would allow a failover in {failover}.':
        'Das Token von Corosync ist lang: {setting} in corosync.conf würde ein Failover in {failover} erlauben.',
    'The watchdog of {node} fires up to {late} late, which lengthens its failover.':
        'Der Watchdog von {node} löst bis zu {late} zu spät aus; das verlängert sein Failover.',
    'The tolerance is raised to {time}, which Corosync needs to exclude a lost node.':
        'Die Toleranz wird auf {time} angehoben; so lange braucht Corosync, um einen ausgefallenen Knoten auszuschließen.',
    'No setting would shorten the failover; only a tested fence device is faster.':
        'Keine Einstellung würde das Failover verkürzen; schneller ist nur ein geprüfter Stromschalter.',
};
