import assert from 'node:assert/strict';
import type { Page } from 'playwright-core';
import {
    createGuest,
    eachForItself,
    go,
    isAccessible,
    isSafe,
    journey,
    lab,
    logIn,
    newPage,
    on,
    overhang,
    shoot,
} from './browser.ts';

/* The long round: every page, and what goes wrong. */
eachForItself();

const PAGES = [
    '/dc/overview',
    '/dc/guests',
    '/dc/nodes',
    '/dc/ha/status',
    '/dc/ha/rules',
    '/dc/ha/fencing',
    '/dc/ha/what-if?fail=node1',
    '/dc/ha/timeline',
    '/dc/replication',
    '/dc/storage',
    '/dc/permissions/users',
    '/dc/permissions/groups',
    '/dc/permissions/acl',
    '/dc/permissions/roles',
    '/dc/permissions/factors',
    '/dc/permissions/realms',
    '/dc/pools',
    '/dc/cluster',
    '/dc/options',
    '/dc/tasks',
    '/dc/log',
    '/guest/100/summary',
    '/guest/100/console',
    '/guest/100/hardware',
    '/guest/100/cloud-init',
    '/guest/100/options',
    '/guest/100/snapshots',
    '/guest/100/replication',
    '/guest/100/ha',
    '/guest/100/tasks',
    '/guest/100/permissions',
    '/node/node1/summary',
    '/node/node1/guests',
    '/node/node1/storage',
    '/node/node1/disks',
    '/node/node1/replication',
    '/node/node1/network',
    '/node/node1/services',
    '/node/node1/journal',
    '/node/node1/tasks',
    '/node/node1/permissions',
    '/storage/node1/shared/permissions',
    '/storage/node1/shared/summary',
    '/storage/node1/shared/content',
];

/** Page, and the button on it that opens a dialog. */
const DIALOGS: [string, string][] = [
    ['/dc/overview', 'Create VM'],
    ['/dc/overview', 'Search or do'],
    ['/dc/ha/status', 'Add'],
    ['/dc/ha/status', 'Disarm'],
    ['/dc/ha/rules', 'Node rule'],
    ['/dc/ha/rules', 'Resource rule'],
    ['/dc/replication', 'Add'],
    ['/dc/storage', 'Edit local'],
    ['/dc/permissions/users', 'Add'],
    ['/dc/permissions/users', 'Tokens'],
    ['/dc/permissions/acl', 'Add'],
    ['/dc/permissions/factors', 'Authenticator'],
    ['/dc/tasks', 'Start 100'],
    ['/guest/100/summary', 'Migrate'],
    ['/guest/100/summary', 'Shutdown'],
    ['/guest/100/hardware', 'Edit memory'],
    ['/node/node1/summary', 'Maintenance'],
    ['/storage/node1/local/content', 'Upload'],
    ['/storage/node1/local/content', 'Download from URL'],
];

async function open(it: Page, page: string): Promise<void> {
    await go(it, page);
    /* Else the page before would be looked at. */
    await it.locator(`.page nav a[aria-current][href="#${page.split('?')[0]}"]`).waitFor({ state: 'attached' });
    await it.waitForFunction(() => document.querySelector('.page-body .loading') === null);
}

const named = (what: string) => (error: Error) => {
    throw new Error(`${what}: ${error.message}`);
};

journey('the way in', async (it) => {
    createGuest('node1', 100);
    createGuest('node2', 101);
    on('node1', 'qm', 'start', '100');
    on('node1', 'ha-manager', 'add', 'vm:100');
    await logIn(it);
    await isSafe(it);
});

for (const colorScheme of ['light', 'dark'] as const) {
    journey(`every page can be read by everybody: ${colorScheme}`, async (it) => {
        await it.emulateMedia({ colorScheme });
        for (const page of PAGES) {
            await open(it, page);
            assert.deepEqual(await it.locator('.problem').allInnerTexts(), [], page);
            await isAccessible(it).catch(named(page));
            await shoot(it, `${colorScheme}${page.replace(/[/?=]/g, '-')}`);
        }
    });

    journey(`and its dialogs, the login and the consoles: ${colorScheme}`, async (it) => {
        await it.emulateMedia({ colorScheme });
        for (const [page, name] of DIALOGS) {
            await open(it, page);
            await it.getByRole('button', { name }).first().click();
            await it.getByRole('dialog').waitFor();
            await it.waitForFunction(() => document.querySelector('dialog .loading') === null);
            await isAccessible(it).catch(named(`${page}, ${name}`));
            await shoot(it, `${colorScheme}${page.replaceAll('/', '-')}-${name.replaceAll(' ', '-')}`);
            await it.getByRole('dialog').getByRole('button', { name: 'Close' }).first().click();
        }
        const other = await newPage({ colorScheme });
        await other.getByText('has quorum').waitFor();
        await isAccessible(other).catch(named('login'));
        await logIn(other);
        await other.getByRole('heading', { name: 'lab', exact: true }).waitFor();
        for (const query of ['kvm&vmid=100', 'serial&vmid=100', 'shell']) {
            await other.goto(new URL(`/?console=${query}&node=node1`, other.url()).href);
            await other.getByText('on node1').waitFor();
            await isAccessible(other).catch(named(query));
            await shoot(other, `${colorScheme}-console-${query.split('&')[0]}`);
        }
        await other.context().close();
        await it.emulateMedia({ colorScheme: 'light' });
    });
}

/** The page is no wider than its window, and no word on it is cut. */
async function hasRoom(it: Page, page: string): Promise<void> {
    await open(it, page);
    const over = await overhang(it);
    const cut = await it.evaluate(() =>
        [...document.querySelectorAll<HTMLElement>('h1, h2, h3, button, label, legend, .page nav a')]
            .filter(
                (word) =>
                    word.offsetWidth > 1 &&
                    word.scrollWidth > word.clientWidth + 1 &&
                    getComputedStyle(word).overflowX !== 'visible',
            )
            .map((word) => word.innerText),
    );
    assert.ok(over <= 0, `${page} is ${over} px too wide`);
    assert.deepEqual(cut, [], page);
}

journey('nothing is cut off on a telephone, or at 400 %', async (it) => {
    for (const size of [
        { width: 360, height: 740 },
        { width: 320, height: 256 },
    ]) {
        await it.setViewportSize(size);
        for (const page of PAGES) await hasRoom(it, page);
    }
    await it.setViewportSize({ width: 1440, height: 900 });
});

journey('nor in German, whose words are longer', async (it) => {
    await it.getByRole('button', { name: 'User root@pam' }).click();
    await it.getByRole('menuitem', { name: 'Deutsch' }).click();
    await go(it, '/dc/overview');
    await it.getByRole('heading', { name: /^Sicher, bis auf \d+ akzeptierte Risiken/ }).waitFor();
    await shoot(it, 'german');
    await open(it, '/guest/100/ha');
    await it.getByText('er läuft auf node1').waitFor();
    await it.getByRole('cell', { name: 'brauchbar, ein anderer ist besser' }).first().waitFor();
    await open(it, '/dc/ha/what-if?fail=node1');
    await it.getByText(/bis die Leases der verlorenen Knoten/).waitFor();
    for (const width of [1440, 360]) {
        await it.setViewportSize({ width, height: 900 });
        for (const page of PAGES) {
            await hasRoom(it, page);
            await shoot(it, `german-${width}${page.replace(/[/?=]/g, '-')}`);
        }
    }
    await it.setViewportSize({ width: 1440, height: 900 });
    await it.getByRole('button', { name: 'Benutzer root@pam' }).click();
    await it.getByRole('menuitem', { name: 'English' }).click();
});

journey('by keyboard alone: find a guest and open it', async (it) => {
    await go(it, '/dc/overview');
    await it.keyboard.press('Control+k');
    await it.keyboard.type('guest100');
    await it
        .getByRole('option', { name: /guest100/ })
        .first()
        .waitFor();
    await it.keyboard.press('Enter');
    await it.getByRole('heading', { name: /100 guest100/ }).waitFor();
});

journey('the session ends inside a form: nothing is lost', async (it) => {
    await go(it, '/guest/101/options');
    await it.getByRole('button', { name: 'Edit Notes' }).click();
    await it.getByRole('textbox', { name: 'Notes' }).fill('paid 17 EUR');
    await it.context().clearCookies();
    await it.getByRole('button', { name: 'Save' }).click();
    await it.getByText('The session has expired').waitFor();
    await it.getByLabel('Password').fill(lab('password'));
    await it.getByRole('button', { name: 'Log in' }).click();
    await it.getByRole('cell', { name: 'paid 17 EUR' }).waitFor();
});

journey('a change that waits for a restart can be taken back', async (it) => {
    await go(it, '/guest/100/hardware');
    await it.getByRole('button', { name: 'Edit memory' }).click();
    await it
        .getByLabel(/Memory/)
        .last()
        .fill('160');
    await it.getByRole('button', { name: 'Save' }).click();
    await it.getByText('after a restart').waitFor();
    await it.getByRole('button', { name: 'Revert' }).click();
    await it.getByText('after a restart').waitFor({ state: 'detached' });
});

journey('a snapshot, and back to it', async (it) => {
    on('node2', 'qm', 'create', '102', '--name', 'guest102', '--virtio0', 'shared:1,format=qcow2');
    await go(it, '/guest/102/snapshots');
    await it.getByRole('button', { name: 'Take a snapshot' }).click();
    await it.getByLabel('Name').fill('before');
    await it.getByRole('button', { name: 'Take', exact: true }).click();
    await it.getByText('TASK OK').waitFor();
    await it.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).click();
    on('node2', 'qm', 'set', '102', '--name', 'spoilt');
    await it.getByRole('button', { name: 'Rollback' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Rollback' }).click();
    await it.getByText('TASK OK').waitFor();
    await it.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).click();
    await go(it, '/guest/102/options');
    await it.getByRole('cell', { name: 'guest102' }).waitFor();
    on('node2', 'qm', 'destroy', '102');
});

journey('a token is made, used and revoked', async (it) => {
    await go(it, '/dc/permissions/users');
    await it.getByRole('button', { name: 'Tokens' }).first().click();
    await it.getByRole('button', { name: 'New token' }).click();
    await it.getByLabel('Name').fill('ci');
    await it.getByLabel('Privilege separation').uncheck();
    await it.getByRole('button', { name: 'Make', exact: true }).click();
    const secret = await it.locator('code.secret').innerText();
    const use = () =>
        on(
            'node1',
            'curl',
            '-sk',
            '-o',
            '/dev/null',
            '-w',
            '%{http_code}',
            '-H',
            `Authorization: PVEAPIToken=root@pam!ci=${secret}`,
            'https://127.0.0.1:8006/api2/json/version',
        );
    assert.equal(use(), '200');
    await it.getByRole('dialog').getByRole('button', { name: 'Close', exact: true }).click();
    await it.getByRole('button', { name: 'Tokens' }).first().click();
    await it.getByRole('button', { name: 'Revoke' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Revoke' }).click();
    await it.getByRole('dialog').waitFor({ state: 'detached' });
    assert.equal(use(), '401');
});

journey('who may see one guest sees one', async () => {
    on('node1', 'pvesh', 'create', '/access/users', '--userid', 'ada@pve', '--password', 'lovelace1815');
    on('node1', 'pvesh', 'set', '/access/acl', '--path', '/vms/101', '--roles', 'PVEAuditor', '--users', 'ada@pve');
    const other = await newPage();
    await logIn(other, 'ada', 'lovelace1815', 'pve');
    await other.getByRole('link', { name: /101 guest101/ }).waitFor();
    assert.equal(await other.getByRole('link', { name: /100 guest100/ }).count(), 0);
    await other.context().close();
});

journey('many windows, one stream', async (it) => {
    const windows = await Promise.all(Array.from({ length: 7 }, () => it.context().newPage()));
    let streams = 0;
    for (const window of windows)
        window.on('request', (request) => {
            streams += Number(request.url().includes('/cluster/events'));
        });
    await Promise.all(windows.map((window) => window.goto(it.url())));
    await Promise.all(windows.map((window) => window.getByRole('heading', { level: 1 }).first().waitFor()));
    assert.equal(streams, 0);
    on('node2', 'qm', 'set', '101', '--name', 'renamed');
    await Promise.all(
        windows.map((window) =>
            window
                .getByRole('link', { name: /101 renamed/ })
                .first()
                .waitFor(),
        ),
    );
    await Promise.all(windows.map((window) => window.close()));
});

journey('without quorum the page says so, and changes nothing', async (it) => {
    lab('power', 'off', 'node2');
    lab('power', 'off', 'node3');
    await it.getByRole('alert').getByText('No quorum').first().waitFor();
    assert.equal(await it.getByRole('button', { name: 'Create VM' }).getAttribute('aria-disabled'), 'true');
    await isAccessible(it);
    await shoot(it, 'no-quorum');
    lab('power', 'on', 'node2');
    lab('power', 'on', 'node3');
    await it.getByRole('button', { name: 'Create VM', disabled: false }).waitFor();
    await it.getByText('No quorum: this part').waitFor({ state: 'detached' });
});
