import { attempt, call } from '../api/call.ts';
import { formValues, parameters } from '../core/notifications.ts';
import { later } from '../core/text.ts';
import { openForm, type Field } from '../parts/form.tsx';
import { t } from '../words/words.ts';

export const MATCHER = 'matcher';
export const TYPES: Record<string, string> = {
    smtp: 'SMTP',
    sendmail: 'Sendmail',
    gotify: 'Gotify',
    webhook: 'Webhook',
};

export const pathOf = (type: string) => `/cluster/notifications/${type === MATCHER ? 'matchers' : `endpoints/${type}`}`;

async function mailFields(senderNeeded: boolean): Promise<Field[]> {
    const users = ((await attempt('GET /access/users')) ?? []) as { userid: string; email?: string }[];
    return [
        { name: 'mailto', label: t('Recipients'), help: 'ops@example.org,oncall@example.org' },
        {
            name: 'mailto-user',
            label: t('Users as recipients'),
            kind: 'many',
            options: users.map(({ userid, email }) => ({
                value: userid,
                text: `${userid} (${email ?? t('no address')})`,
            })),
        },
        { name: 'from-address', label: t('Sender address'), needed: senderNeeded },
        { name: 'author', label: t('Sender name'), placeholder: 'Quorate' },
    ];
}

const smtpFields = async (isNew: boolean): Promise<Field[]> => [
    { name: 'server', label: t('Server'), needed: true },
    {
        name: 'mode',
        label: t('Encryption'),
        kind: 'select',
        placeholder: 'TLS',
        options: [
            { value: 'starttls', text: 'STARTTLS' },
            { value: 'insecure', text: t('none') },
        ],
    },
    { name: 'port', label: t('Port'), kind: 'number', min: 1, max: 65535, placeholder: t('by the encryption') },
    { name: 'username', label: t('User name') },
    { name: 'password', label: t('Password'), kind: 'password', placeholder: isNew ? undefined : t('unchanged') },
    ...(await mailFields(true)),
];

const gotifyFields = (isNew: boolean): Field[] => [
    { name: 'server', label: t('Server'), needed: true, help: 'https://gotify.example.org' },
    {
        name: 'token',
        label: t('Application token'),
        kind: 'password',
        needed: isNew,
        placeholder: isNew ? undefined : t('unchanged'),
    },
];

const webhookFields = (): Field[] => [
    { name: 'method', label: t('HTTP method'), kind: 'select', needed: true, options: ['post', 'put', 'get'] },
    { name: 'url', label: 'URL', needed: true, help: 'https://chat.example.org/hooks/{{ secrets.token }}' },
    { name: 'header', label: t('HTTP headers'), kind: 'area', rows: 2, help: t('One on each line, as NAME: value.') },
    {
        name: 'body',
        label: t('Request body'),
        kind: 'area',
        help: '{{ title }} {{ message }} {{ severity }} {{ timestamp }} {{ id }} {{ json fields }} {{ secrets.NAME }}',
    },
    {
        name: 'secret',
        label: t('Secrets'),
        rows: 2,
        kind: 'area',
        help: t('One on each line, as NAME: value. A name alone keeps its stored value.'),
    },
];

const CONDITIONS: [name: string, label: string, example: string][] = [
    ['match-severity', later('Severities'), 'warning,error'],
    ['match-field', later('Fields'), 'exact:type=fencing,quorum\nregex:hostname=^node'],
    ['match-calendar', later('Times of day'), 'mon-fri 9-17:30'],
];

async function matcherFields(): Promise<Field[]> {
    const [targets, known = []] = await Promise.all([
        call('GET /cluster/notifications/targets'),
        attempt('GET /cluster/notifications/matcher-field-values'),
    ]);
    const types = known.filter(({ field }) => field === 'type').map(({ value }) => value);
    const help: Record<string, string> = {
        'match-severity': 'info, notice, warning, error, unknown',
        'match-field': types.length > 0 ? `type: ${types.join(', ')}` : '',
    };
    return [
        { name: 'target', label: t('Targets'), kind: 'many', options: targets.map(({ name }) => name) },
        ...CONDITIONS.map(([name, label, placeholder]): Field => ({
            name,
            label: t(label),
            rows: 2,
            kind: 'area',
            placeholder,
            help: help[name],
        })),
        {
            name: 'mode',
            label: t('Matches if'),
            kind: 'select',
            placeholder: t('all lines match'),
            options: [{ value: 'any', text: t('any line matches') }],
            help: t('A matcher without lines matches every event.'),
        },
        { name: 'invert-match', label: t('Invert the result'), kind: 'check' },
    ];
}

const FIELDS: Record<string, (isNew: boolean) => Field[] | Promise<Field[]>> = {
    sendmail: () => mailFields(false),
    smtp: smtpFields,
    gotify: gotifyFields,
    webhook: webhookFields,
    [MATCHER]: matcherFields,
};

const allFields = async (type: string, isNew: boolean): Promise<Field[]> => [
    { name: 'name', label: t('Name'), needed: true, fixed: !isNew },
    ...(await FIELDS[type]!(isNew)),
    { name: 'comment', label: t('Comment') },
    { name: 'disable', label: t('Disabled'), kind: 'check' },
];

const NEW_WEBHOOK = {
    method: 'post',
    header: 'Content-Type: application/json',
    body: '{"text": "{{ title }}\\n{{ message }}"}',
};

export async function createSection(type: string, done: () => void): Promise<void> {
    openForm({
        title: type === MATCHER ? t('New matcher') : t('New target: {type}', { type: TYPES[type] }),
        action: t('Add'),
        fields: await allFields(type, true),
        values: type === 'webhook' ? NEW_WEBHOOK : {},
        submit: (values) => call(`POST ${pathOf(type)}`, parameters(values)).then(done),
    });
}

export async function editSection(type: string, name: string, done: () => void): Promise<void> {
    const stored = formValues((await call(`GET ${pathOf(type)}/{name}`, { name })) as object);
    /* The form shows a default as its empty choice. */
    if (stored.mode === 'all' || stored.mode === 'tls') stored.mode = '';
    openForm({
        title: t('Edit {key}', { key: name }),
        fields: await allFields(type, false),
        values: stored,
        submit: (values, initial) =>
            call(`PUT ${pathOf(type)}/{name}`, { ...parameters(values, initial), name, digest: stored.digest }).then(
                done,
            ),
    });
}
