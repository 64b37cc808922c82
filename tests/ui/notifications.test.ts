import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fenceNotices, formValues, parameters, type Notice } from '../../ui/src/core/notifications.ts';

test('a webhook passes through its form unchanged, and only changes are sent', () => {
    const stored = { body: 'w6QK', header: ['name=A,value=eDogeQ=='], secret: ['name=s'], comment: 'c' };
    const shown = formValues(stored);
    assert.deepEqual(shown, { body: 'ä\n', header: 'A: x: y', secret: 's', comment: 'c' });
    assert.deepEqual(parameters(shown), stored);
    assert.deepEqual(parameters({ ...shown, header: ' \n', secret: 's\nt: 1', password: '' }, shown), {
        secret: ['name=s', 'name=t,value=MQ=='],
        delete: ['header'],
    });
});

test('a failover shows only its own fence', () => {
    const notice = (time: number, hostname: string, type = 'fencing'): Notice => ({
        id: `${hostname} ${time}`,
        time,
        type,
        severity: 'error',
        title: '',
        fields: { hostname },
        targets: [],
    });
    const history = [
        notice(200, 'a'),
        notice(109, 'a', 'link'),
        notice(108, 'b'),
        notice(108, 'a'),
        notice(101, 'a'),
        notice(50, 'a'),
    ];
    assert.deepEqual(
        fenceNotices(history, { node: 'a', begin_s: 100, fenced_s: 108 }).map(({ id }) => id),
        ['a 101', 'a 108'],
    );
});
