import { eachForItself, inspect, journey, lab, logIn, on } from './browser.ts';

/* The grace after an outage: its banner, and the button that ends it. */
eachForItself();

const sh = (script: string) => on('node1', 'sh', '-ec', script);
const eventually = (condition: string) =>
    sh(`for i in $(seq 240); do if ${condition}; then exit 0; fi; sleep 0.25; done; exit 1`);

function setLinks(node: string, state: 'up' | 'down'): void {
    for (const link of ['0', '1']) lab('link', state, node, link);
}

journey('the grace is shown with its time left, and is ended', async (it) => {
    sh('pvesh set /cluster/options --ha profile=steady,grace=600 --delete ha.tolerance');
    on('node3', 'sh', '-ec', 'qm create 100 --memory 32; ha-manager add vm:100');
    eventually('ha-manager status | grep -q "vm:100 (node3, started)"');
    for (const node of ['node2', 'node3']) setLinks(node, 'down');
    eventually('ha-manager status | grep -q "No quorum"');
    setLinks('node2', 'up');
    eventually('ha-manager status | grep -q "^grace"');

    await logIn(it);
    const banner = it.getByText(/waits for node3 before it recovers VMs from there: .* left/);
    await banner.waitFor();
    await inspect(it, 'grace');
    await it.getByRole('button', { name: 'Recover now' }).click();
    await it.getByRole('dialog').getByRole('button', { name: 'Recover now' }).click();
    await banner.waitFor({ state: 'detached' });
    eventually('ha-manager status | grep -q "vm:100 (node[12], started)"');
});
