/* Which page of the guide explains what. tests/ui/help.test.ts checks both tables against the guide. */

/** By "AREA", "AREA/TAB" or "AREA/TAB/PART" of a route; the longest match counts. Values are "PAGE" or "PAGE#ANCHOR". */
export const HELP: Record<string, string> = {
    login: 'access#a-login-fails',

    dc: 'index',
    'dc/overview': 'verdict',
    'dc/guests': 'guests',
    'dc/nodes': 'maintenance',
    'dc/pools': 'access',
    'dc/ha': 'ha',
    'dc/ha/rules': 'affinity',
    'dc/ha/fencing': 'fencing',
    'dc/ha/what-if': 'ha-insight',
    'dc/ha/timeline': 'ha-insight#see-what-happened-in-a-failover',
    'dc/replication': 'replication',
    'dc/backup': 'backup',
    'dc/storage': 'storage',
    'dc/sdn': 'sdn',
    'dc/firewall': 'firewall',
    'dc/mappings': 'passthrough',
    'dc/cluster': 'install#form-a-cluster',
    'dc/permissions': 'access',
    'dc/permissions/factors': 'access#use-two-factor-authentication',
    'dc/permissions/realms': 'access#connect-ldap-or-active-directory',
    'dc/notifications': 'notifications',
    'dc/options': '../reference/files',
    'dc/updates': 'updates',
    'dc/shutdown': 'shutdown',
    'dc/summary': 'events#get-a-summary-of-the-night',
    'dc/events': 'events#list-the-events',
    'dc/tasks': 'troubleshooting',
    'dc/changes': 'history',
    'dc/log': 'access#see-who-did-something',

    guest: 'guests',
    'guest/summary': 'guests',
    'guest/console': 'guests',
    'guest/hardware': 'guests#change-a-running-vm',
    'guest/cloud-init': 'cloud-image',
    'guest/options': 'guests',
    'guest/backups': 'backup',
    'guest/snapshots': 'snapshots',
    'guest/replication': 'replication',
    'guest/firewall': 'firewall',
    'guest/ha': 'ha',
    'guest/tasks': 'events#list-the-events',
    'guest/changes': 'history',
    'guest/permissions': 'access',

    node: 'maintenance',
    'node/summary': 'maintenance',
    'node/guests': 'guests',
    'node/storage': 'storage',
    'node/disks': 'disks',
    'node/replication': 'replication',
    'node/network': 'network#change-the-network-configuration',
    'node/firewall': 'firewall',
    'node/system': 'certificate',
    'node/services': 'install#services',
    'node/journal': 'troubleshooting',
    'node/tasks': 'troubleshooting',
    'node/permissions': 'access',

    storage: 'storage',
    'storage/summary': 'storage',
    'storage/content': 'storage',
    'storage/permissions': '../reference/permissions#storage-permissions',
};

/** The address of a value of these tables, relative to the console. */
export const guideAddress = (topic: string) => `docs/guide/${topic.replace(/#|$/, '.html$&')}`;

export function helpTopic(area: string, tab?: string, part?: string): string {
    return HELP[`${area}/${tab}/${part}`] ?? HELP[`${area}/${tab}`] ?? HELP[area] ?? 'index';
}
