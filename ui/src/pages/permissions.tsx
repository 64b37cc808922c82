import { Tabs } from '../parts/page.tsx';
import { t } from '../words/words.ts';
import { SecondFactors } from './factors.tsx';
import { Records, type Row } from './records.tsx';
import { Ask, PermissionsOn } from './acl.tsx';
import { Users } from './users.tsx';

const isDirectory = (values: Row) => values.type === 'ldap' || values.type === 'ad';
const usesTls = (values: Row) => isDirectory(values) && values.mode !== 'ldap';

/** A new realm uses TLS. A stored one without these settings does not, and is verified once it gets TLS. */
function impliedEncryption(realm?: Row): Row {
    if (!realm) return { verify: '1' };
    const mode = realm.mode ?? (realm.secure ? 'ldaps' : 'ldap');
    return isDirectory(realm) ? { mode, verify: mode === 'ldap' ? '1' : '0' } : {};
}

export function Permissions({ part }: { part: string | undefined }) {
    const tabs = [
        { id: 'users', title: t('Users'), render: () => <Users /> },
        {
            id: 'groups',
            title: t('Groups'),
            render: () => (
                <Records
                    what={t('Group')}
                    id="groupid"
                    path="/access/groups"
                    fields={() => [{ name: 'comment', label: t('Comment') }]}
                    columns={[
                        { key: 'users', title: t('Users'), value: (row) => String(row.users ?? '') },
                        { key: 'comment', title: t('Comment'), value: (row) => row.comment },
                    ]}
                />
            ),
        },
        {
            id: 'acl',
            title: t('Permissions'),
            render: () => (
                <>
                    <PermissionsOn />
                    <Ask />
                </>
            ),
        },
        {
            id: 'roles',
            title: t('Roles'),
            render: () => (
                <Records
                    what={t('Role')}
                    id="roleid"
                    path="/access/roles"
                    fields={() => [
                        { name: 'privs', label: t('Privileges'), kind: 'area', help: t('Separated by commas') },
                    ]}
                    columns={[
                        {
                            key: 'privs',
                            title: t('Privileges'),
                            value: (row) => row.privs,
                            cell: (row) => (
                                <span class="wrap small">{String(row.privs ?? '').replaceAll(',', ', ')}</span>
                            ),
                        },
                    ]}
                />
            ),
        },
        { id: 'factors', title: t('Two Factor'), render: () => <SecondFactors /> },
        {
            id: 'realms',
            title: t('Realms'),
            render: () => (
                <Records
                    what={t('Realm')}
                    id="realm"
                    path="/access/domains"
                    fixed={['type']}
                    whole
                    implied={impliedEncryption}
                    fields={() => [
                        {
                            name: 'type',
                            label: t('Type'),
                            kind: 'select',
                            needed: true,
                            options: ['ldap', 'ad', 'openid'],
                        },
                        { name: 'comment', label: t('Comment') },
                        { name: 'default', label: t('Default'), kind: 'check' },
                        {
                            name: 'server1',
                            label: t('Server'),
                            needed: true,
                            when: isDirectory,
                        },
                        {
                            name: 'mode',
                            label: t('Encryption'),
                            kind: 'select',
                            placeholder: t('TLS, as the port requires'),
                            options: [
                                { value: 'ldap+starttls', text: 'STARTTLS' },
                                { value: 'ldaps', text: 'LDAPS' },
                                { value: 'ldap', text: t('none') },
                            ],
                            when: isDirectory,
                        },
                        {
                            name: 'port',
                            label: t('Port'),
                            kind: 'number',
                            min: 1,
                            max: 65535,
                            placeholder: t('by the encryption'),
                            when: isDirectory,
                        },
                        { name: 'verify', label: t('Verify the certificate'), kind: 'check', when: usesTls },
                        { name: 'capath', label: t('CA certificates'), placeholder: '/etc/ssl/certs', when: usesTls },
                        { name: 'base_dn', label: 'Base DN', needed: true, when: (values) => values.type === 'ldap' },
                        {
                            name: 'user_attr',
                            label: t('Attribute of the user name'),
                            placeholder: 'uid',
                            needed: true,
                            when: (values) => values.type === 'ldap',
                        },
                        { name: 'domain', label: t('Domain'), needed: true, when: (values) => values.type === 'ad' },
                        {
                            name: 'issuer-url',
                            label: 'Issuer URL',
                            needed: true,
                            when: (values) => values.type === 'openid',
                        },
                        {
                            name: 'client-id',
                            label: 'Client ID',
                            needed: true,
                            when: (values) => values.type === 'openid',
                        },
                        {
                            name: 'client-key',
                            label: 'Client Key',
                            kind: 'password',
                            when: (values) => values.type === 'openid',
                        },
                        {
                            name: 'username-claim',
                            label: t('Claim that is the user name'),
                            placeholder: 'subject',
                            when: (values) => values.type === 'openid',
                        },
                        {
                            name: 'autocreate',
                            label: t('Create users at their first login'),
                            kind: 'check',
                            when: (values) => values.type === 'openid',
                        },
                    ]}
                    columns={[
                        { key: 'type', title: t('Type'), width: '7rem', value: (row) => row.type },
                        { key: 'comment', title: t('Comment'), value: (row) => row.comment },
                    ]}
                />
            ),
        },
    ];
    const shown = tabs.find((tab) => tab.id === part) ?? tabs[0]!;
    return (
        <>
            <Tabs minor tabs={tabs} base="/dc/permissions" shown={shown} />
            <div key={shown.id}>{shown.render()}</div>
        </>
    );
}
