import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { after, test } from 'node:test';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import type { ServerVerdict } from '../../ui/src/core/safety.ts';

/** A browser in front of a lab that a shell script brought up; what it sees is kept in the build folder. */
const { UI = 'ui', BUILD = 'build', CONSOLE_URL = '', LAB_NAME = 'lab', CHROMIUM = '/usr/bin/chromium' } = process.env;
const packages = createRequire(`${UI}/package.json`);
const PATIENCE_MS = Number(process.env.PATIENCE_S ?? 90) * 1000;
const FLAGS = [
    '--headless',
    '--no-sandbox',
    '--disable-gpu',
    '--disable-quic',
    '--no-first-run',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
];

export const lab = (...words: string[]) =>
    execFileSync(`${BUILD}/quorate-lab`, ['--lab', LAB_NAME, ...words], {
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'pipe'],
    }).trim();
export const on = (node: string, ...words: string[]) => lab('exec', node, '--', ...words);

/** What `args:` says of the small guest, with more @words of its kernel's line, as tests/lab/lib.sh does it (the odd size of its memory, too). */
export function guestBoot(words = ''): string {
    const folder = lab('guest-image');
    const line = `console=ttyS0 quiet cryptomgr.notests mitigations=off nokaslr noreplace-smp initcall_blacklist=trace_eval_init,tracer_init_tracefs,slab_sysfs_init hb=/dev/vda ${words}`;
    return `-kernel ${folder}/vmlinuz -initrd ${folder}/initrd.img -append "${line}" -m 134225920B`;
}

/** A guest made by command: small, with a disk that all nodes reach. */
export function createGuest(node: string, vmid: number, boot = guestBoot()): void {
    const words = `--name guest${vmid} --memory 128 --cpu Nehalem --serial0 socket --virtio0 shared:1 --net0 virtio,bridge=vmbr0`;
    on(node, 'qm', 'create', String(vmid), ...words.split(' '), '--args', boot);
}

mkdirSync(`${BUILD}/ui-screenshots`, { recursive: true });
let browser: Browser | undefined;
after(() => browser?.close());

/** A window of its own. Whatever the page throws, or asks of another host, fails the test. */
export async function newPage(options: BrowserContextOptions = {}): Promise<Page> {
    browser ??= (await packages('playwright-core').chromium.launch({
        executablePath: CHROMIUM,
        args: FLAGS,
    })) as Browser;
    const context = await browser.newContext({
        ignoreHTTPSErrors: true,
        viewport: { width: 1440, height: 900 },
        locale: 'en',
        ...options,
    });
    context.setDefaultTimeout(PATIENCE_MS); /* also for windows that the page opens */
    context.on('request', (request) => {
        const { protocol, hostname } = new URL(request.url());
        if (/^http/.test(protocol) && !['127.0.0.1', 'localhost'].includes(hostname))
            problems.push(new Error(`not offline: ${request.url()}`));
    });
    const page = await context.newPage();
    page.on('pageerror', (error) => {
        problems.push(error);
    });
    await page.goto(CONSOLE_URL);
    return page;
}
const problems: Error[] = [];

export async function logIn(page: Page, user = 'root', password = lab('password'), realm = 'pam'): Promise<void> {
    await page.getByLabel('User name').fill(user);
    await page.getByLabel('Password').fill(password);
    await page.getByLabel('Realm').selectOption(realm);
    await page.getByRole('button', { name: 'Log in' }).click();
}

export const go = (page: Page, route: string) =>
    page.evaluate((to) => {
        location.hash = to;
    }, route);
export const shoot = (page: Page, name: string) => page.screenshot({ path: `${BUILD}/ui-screenshots/${name}.png` });

/** By how many pixels one would have to scroll sideways. */
export const overhang = (page: Page) =>
    page.evaluate(() =>
        Math.max(...[...document.querySelectorAll('html, main')].map((box) => box.scrollWidth - box.clientWidth)),
    );

const TABS_MAX = 150;

/** As one goes without a mouse: by Tab to @target, then @keys there. */
export async function tabTo(target: Locator, ...keys: string[]): Promise<void> {
    const { keyboard } = target.page();
    /* The key that brings the focus nearer; none: it is there. */
    const way = () =>
        target.evaluate((element) => {
            const place = document.activeElement!.compareDocumentPosition(element);
            return place === 0 ? undefined : place & Node.DOCUMENT_POSITION_FOLLOWING ? 'Tab' : 'Shift+Tab';
        });
    await target.waitFor();
    for (let n = 0, key = await way(); key; n++, key = await way()) {
        assert.ok(n < TABS_MAX, `no way to ${target} by keyboard`);
        await keyboard.press(key);
    }
    for (const key of keys) await keyboard.press(key);
}

/** Replaces what a field holds, or chooses from a list. */
export async function typeIn(target: Locator, text: string): Promise<void> {
    await tabTo(target);
    if (await target.evaluate((element) => element.tagName !== 'SELECT'))
        await target.page().keyboard.press('Control+a');
    await target.page().keyboard.type(text);
}

/** Nothing serious for people who use readers, keyboards or strong contrast. */
export async function isAccessible(page: Page): Promise<void> {
    if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(packages('axe-core').source);
    const { violations } = (await page.evaluate(() =>
        (globalThis as any).axe.run({ resultTypes: ['violations'] }),
    )) as {
        violations: { id: string; impact: string; nodes: { html: string }[] }[];
    };
    const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
    assert.deepEqual(
        serious.map(
            ({ id, nodes }) =>
                `${id}: ${nodes
                    .slice(0, 3)
                    .map((node) => node.html.slice(0, 200))
                    .join(' | ')}`,
        ),
        [],
    );
}

/** Pictures of the page at 1440 and 390 pixels; axe finds nothing serious, and the narrow one does not overhang. */
export async function inspect(page: Page, name: string): Promise<void> {
    await page.getByText('Loading…').first().waitFor({ state: 'hidden' });
    await shoot(page, name);
    await isAccessible(page);
    await page.setViewportSize({ width: 390, height: 844 });
    await shoot(page, `${name}-phone`);
    const sideways = await overhang(page);
    await page.setViewportSize({ width: 1440, height: 900 });
    assert.equal(sideways, 0, `${name} overhangs`);
}

/** Waits until @holds returns true without throwing. */
export async function eventually(what: string, holds: () => boolean): Promise<void> {
    const until = Date.now() + PATIENCE_MS;
    let failure = '';
    while (Date.now() < until) {
        try {
            if (holds()) return;
        } catch (error) {
            failure = String(error);
        }
        await new Promise((resolve) => setTimeout(resolve, 250));
    }
    assert.fail(`${what} ${failure}`);
}

/** Warnings about failures and replicas. The others are about the lab's machine and setup, such as KVM, backups or verifications. */
const ABOUT_HA = /^(vm-|ha-|quorum|overcommit|node-|replica(?!-unverified)|disarmed|recovery|maintenance)/;

/** Accepts the warnings that a lab has, and waits until the server and the overview find nothing else. */
export async function isSafe(page: Page): Promise<void> {
    await eventually('only the warnings of a lab remain', () => {
        const { level, findings } = JSON.parse(on('node1', 'pvecm', 'verdict', '--output-format', 'json')) as ServerVerdict;
        const open = findings.filter(({ severity, accepted }) => severity === 'warning' && !accepted);
        const kinds = new Set(open.map(({ kind }) => kind).filter((kind) => !ABOUT_HA.test(kind)));
        if (kinds.size > 0) on('node1', 'pvecm', 'accept-finding', ...kinds, '--reason', 'This is a lab');
        return level === 'safe';
    });
    await page.getByRole('heading', { name: /^Safe, apart from \d+ accepted risks/ }).waitFor();
}

let page: Page | undefined;
let broken = '';

let chained = true;
/** Journeys of this file do not need each other: one that fails does not end the walk. */
export const eachForItself = () => {
    chained = false;
};

async function startOver(it: Page): Promise<void> {
    await it.goto(CONSOLE_URL);
    await it.locator('.page, .login').waitFor();
}

/** A journey in the window that all share, each from where the last one ended, in an administrator's words. The picture of one that fails is kept as well. */
export function journey(name: string, run: (page: Page) => Promise<void>, skip: string | false = false): void {
    test(name, { skip: skip || !new RegExp(process.env.JOURNEYS ?? '').test(name) }, async () => {
        assert.equal(broken, '', `not tried, after "${broken}" failed`);
        page ??= await newPage();
        try {
            await run(page);
            assert.deepEqual(problems.splice(0).map(String), []);
        } catch (error) {
            if (chained) broken = name;
            problems.length = 0;
            await shoot(page, `failed-${name.replace(/\W+/g, '-')}`).catch(() => undefined);
            if (!chained) await startOver(page).catch(() => undefined);
            throw error;
        }
    });
}
