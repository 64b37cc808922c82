import { eachForItself, go, isAccessible, journey, logIn, on, shoot } from './browser.ts';

eachForItself();

journey('the HA times, and what would shorten them', async (it) => {
    await logIn(it);
    await go(it, '/dc/ha/fencing');
    const times = it.getByRole('region', { name: 'Times', exact: true });
    await times.getByText('No setting would shorten the failover').waitFor();
    on('node1', 'pvesh', 'set', '/cluster/options', '--ha', 'tolerance=30');
    await times.getByRole('row', { name: /node2 30 s 34\.3 s 37\.1 s/ }).waitFor();
    await times.getByText('“ha: tolerance=4” would shorten the failover to 8.3 s').waitFor();
});

journey('a single link is a warning', async (it) => {
    const edit = `sed -e '/ring1_addr/d; /interface {/,/}/d; s/config_version: .*/config_version: 99/'`;
    on('node1', 'sh', '-c', `${edit} /etc/pve/corosync.conf > /tmp/conf && cp /tmp/conf /etc/pve/corosync.conf`);
    await it.getByRole('region', { name: 'Times', exact: true }).getByText('Corosync has only one link').waitFor();
    await isAccessible(it);
    await shoot(it, 'times');
    await go(it, '/');
    await it.getByRole('button', { name: /^Show findings/ }).click();
    await it.getByRole('listitem').filter({ hasText: /Corosync has only one link/ }).getByRole('button', { name: 'Add a link' }).last().waitFor();
});
