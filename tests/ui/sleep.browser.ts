import { createGuest, go, journey, lab, logIn, on } from './browser.ts';

/* A notebook is closed, and opened ten minutes later. */

const ASLEEP_MS = 10 * 60_000;

journey('who has slept sees what is, not what was', async (it) => {
    createGuest('node1', 100);
    await logIn(it);
    await go(it, '/dc/guests');
    await it
        .getByRole('link', { name: /guest100/ })
        .first()
        .waitFor();
    on('node1', 'pkill', '-STOP', '-x', 'quorate-proxyd'); /* the stream stays, and nothing comes */
    await it
        .getByText(/^No live/)
        .first()
        .waitFor();
    on('node1', 'qm', 'set', '100', '--name', 'meanwhile');
    createGuest('node2', 101);
    lab('power', 'off', 'node3');
    await it.waitForTimeout(ASLEEP_MS);
    on('node1', 'pkill', '-CONT', '-x', 'quorate-proxyd');
    await it
        .getByRole('link', { name: /meanwhile/ })
        .first()
        .waitFor();
    await it
        .getByRole('link', { name: /guest101/ })
        .first()
        .waitFor();
    await it.getByText(/^No live/).waitFor({ state: 'detached' });
    await go(it, '/dc/overview');
    await it.getByRole('link', { name: 'Node node3 is down' }).waitFor();
});
