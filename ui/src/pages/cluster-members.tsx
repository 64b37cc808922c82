import { call } from '../api/call.ts';
import { status } from '../live/store.ts';
import { Button, confirm } from '../parts/dialog.tsx';
import { openForm, type Field } from '../parts/form.tsx';
import { Preflight } from '../parts/preflight.tsx';
import { follow } from '../parts/task.tsx';
import { t } from '../words/words.ts';
import { rootOnly } from './fence-devices.tsx';

export const dryRunField = (): Field => ({ name: 'dry-run', label: t('Only check, change nothing'), kind: 'check' });

const leave = (node: string) =>
    openForm({
        title: t('Remove {node} from the cluster', { node }),
        action: t('Remove'),
        intro: t('This node becomes a single node with an empty configuration. All users must log in again.'),
        fields: [dryRunField()],
        preview: () => <Preflight action="leave" id={node} />,
        submit: async (values) =>
            follow(await call('POST /cluster/config/leave', { 'dry-run': values['dry-run'] === '1' })),
    });

async function remove(node: string, done: () => void): Promise<void> {
    await call('DELETE /cluster/config/nodes/{node}', { node, 'dry-run': true });
    confirm({
        title: t('Remove {node} from the cluster', { node }),
        action: t('Remove'),
        danger: true,
        typed: node,
        text: (
            <>
                <p>{t('It must be off, and must be reinstalled before it joins again.')}</p>
                <Preflight action="leave" id={node} />
            </>
        ),
        run: () => call('DELETE /cluster/config/nodes/{node}', { node }).then(done),
    });
}

interface MemberActionsProps {
    node: string;
    /** It serves this console. */
    local: boolean;
    replace: () => void;
    removed: () => void;
}

export function MemberActions({ node, local, replace, removed }: MemberActionsProps) {
    const online = Boolean(status.value.find((one) => one.name === node)?.online);
    return (
        <>
            {!online && (
                <Button
                    kind="quiet"
                    icon="wrench"
                    writes
                    off={rootOnly()}
                    label={t('Replace {node}', { node })}
                    onClick={replace}
                />
            )}
            <Button
                kind="quiet"
                icon="trash"
                writes
                off={online && !local ? t('Power the node off, or remove it in its own console') : rootOnly()}
                label={t('Remove {node} from the cluster', { node })}
                onClick={() => (local ? leave(node) : void remove(node, removed))}
            />
        </>
    );
}
