import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Locator, Page } from 'playwright-core';
import { eachForItself, eventually, go, inspect, journey, lab, logIn, newPage, on } from './browser.ts';

/*
 * An administrator's week without a shell: VMs, nodes and the cluster. node1 and node2 form a cluster with one link,
 * and node3 is the host of its witness. Disks are loop devices of this test.
 * IFUPDOWN2: a directory with that package unpacked, where it is not installed.
 */
eachForItself();

const sh = (script: string, node = 'node1') => on(node, 'sh', '-ec', script);
const says = (script: string, pattern: RegExp, node = 'node1') =>
    eventually(`${script}: ${String(pattern)}`, () => pattern.test(sh(script, node)));
const dialog = (it: Page) => it.getByRole('dialog');
const main = (it: Page) => it.getByRole('main');
const card = (it: Page, name: string) => main(it).getByRole('region', { name, exact: true }).last();
const press = (within: Locator, name: string) => within.getByRole('button', { name, exact: true }).first().click();
const field = (it: Page, label: string) =>
    dialog(it).getByLabel(new RegExp(`^${label.replace(/[()]/g, '\\$&')}( \\*)?$`));

async function choose(within: Locator, button: string, entry: string): Promise<void> {
    await press(within, button);
    await within.page().getByRole('menuitem', { name: entry, exact: true }).click();
}

/** A boolean ticks a box, and text is typed or selected. */
async function enter(it: Page, values: Record<string, string | boolean>): Promise<void> {
    for (const [label, value] of Object.entries(values)) {
        const input = field(it, label);
        if (typeof value === 'boolean') await input.setChecked(value);
        else if (await input.evaluate((element) => element.tagName === 'SELECT')) await input.selectOption(value);
        else await input.fill(value);
    }
}

async function submit(it: Page, button: string, values: Record<string, string | boolean> = {}): Promise<void> {
    await enter(it, values);
    await press(dialog(it), button);
    await dialog(it).waitFor({ state: 'hidden' });
}

async function runTask(it: Page, button: string): Promise<void> {
    await press(dialog(it), button);
    assert.match(
        await dialog(it)
            .getByText(/TASK (OK|WARNINGS|ERROR)/)
            .innerText(),
        /TASK (OK|WARNINGS)/,
    );
    await press(dialog(it), 'Close');
}

journey('setup: a cluster of two', async (it) => {
    sh('pvecm create pair --link0 10.77.0.1');
    on('node2', 'pvecm', 'add', '10.77.0.1', '--token', sh('pvecm token'), '--link0', '10.77.0.2');
    await says('touch /etc/pve/probe && pvesh get /nodes/node2/time', /timezone/);
    sh(`pvesm add dir shared --path /mnt/shared --shared 1 --content images,iso,import
        pvesm set local --content images,iso
        mkdir -p /mnt/shared/template/iso /mnt/shared/import; cd /mnt/shared
        truncate -s 1M template/iso/windows.iso template/iso/virtio.iso import/cloud.raw`);
    await logIn(it);
    await it.getByRole('link', { name: /node2/ }).first().waitFor();
});

/* ------------------------------------------------------------------ VM */

journey('VM: Windows 11 starts with its EFI disk, TPM and drivers, and takes a snapshot', async (it) => {
    await press(it.locator('body'), 'Create VM');
    await enter(it, { 'VM ID': '100' });
    await press(dialog(it), 'OS');
    await enter(it, {
        'ISO image': 'shared:iso/windows.iso',
        'OS Type': 'win11',
        'Second CD/DVD for drivers': 'shared:iso/virtio.iso',
    });
    await press(dialog(it), 'Disks');
    await enter(it, { 'Size (GiB)': '1', Cache: 'writeback' });
    await inspect(it, 'create-disks');
    await press(dialog(it), 'Memory');
    await enter(it, { 'Memory (MiB)': '128' });
    await press(dialog(it), 'Confirm');
    await enter(it, { 'Protect by HA': false });
    await runTask(it, 'Create');
    assert.match(
        sh('qm status 100; qm config 100'),
        /running[^]*efidisk0: [^]*ide0: .*virtio.iso[^]*scsi0: .*qcow2.*writeback[^]*tpmstate0: /,
    );
    sh('qm stop 100; qm snapshot 100 fresh');
});

journey('VM: a cloud image gets its user and address, and hibernates', async (it) => {
    await press(it.locator('body'), 'Create VM');
    await enter(it, { 'VM ID': '101' });
    await press(dialog(it), 'Disks');
    await enter(it, { 'Import from': 'shared:import/cloud.raw' });
    await press(dialog(it), 'Memory');
    await enter(it, { 'Memory (MiB)': '32' });
    await press(dialog(it), 'Cloud-Init');
    await enter(it, { User: 'ada', Password: 'hush', 'IPv4/CIDR': '10.0.0.9/24', 'Gateway (IPv4)': '10.0.0.1' });
    await inspect(it, 'create-cloud-init');
    await press(dialog(it), 'Confirm');
    assert.doesNotMatch(await dialog(it).innerText(), /hush/);
    await enter(it, { 'Protect by HA': false });
    await runTask(it, 'Create');
    assert.match(sh('qm cloudinit dump 101 user; qm cloudinit dump 101 network'), /ada[^]*10\.0\.0\.9/);
    await go(it, '/guest/101');
    await it.locator('.page-head').getByText('running').waitFor();
    await choose(main(it), 'More actions', 'Hibernate');
    await submit(it, 'Hibernate');
    await says('qm config 101', /^lock: suspended[^]*^vmstate: /m);
});

journey('VM: devices are added, and an unused disk is attached', async (it) => {
    sh('qm create 102 --memory 32 --net0 virtio,bridge=vmbr0 --scsi3 shared:0.01; qm set 102 --delete scsi3');
    await go(it, '/guest/102/hardware');
    await press(main(it), 'Attach unused0');
    await submit(it, 'Attach', { Bus: 'virtio', 'Include in backups': false });
    await says('qm config 102', /^virtio0: .*disk-0.*backup=0/m);
    await choose(main(it), 'Add', 'Hard disk');
    await enter(it, { Storage: 'shared', 'Size (GiB)': '1', Format: 'raw', 'More options': true, mbps: '1.5' });
    await inspect(it, 'add-disk');
    await submit(it, 'Add');
    await says('qm config 102', /^scsi0: .*\.raw.*mbps=1.5/m);
    await press(main(it), 'Edit scsi0');
    await submit(it, 'Save', { Discard: 'on' });
    await says('qm config 102', /^scsi0: .*discard=on.*mbps=1.5/m);
    for (const [entry, key] of [
        ['EFI disk', 'efidisk0'],
        ['TPM state', 'tpmstate0'],
        ['Cloud-Init drive', 'ide0'],
    ]) {
        await choose(main(it), 'Add', entry!);
        await submit(it, 'Add', { Storage: 'shared' });
        await says('qm config 102', new RegExp(`^${key}: shared:`, 'm'));
    }
    /* The VM never starts, so no device of this machine is touched. */
    sh(`pvesh create /cluster/mapping/pci --id gpu --map node=node1,path=0000:7f:00.0,id=1234:5678
        pvesh create /cluster/mapping/usb --id dongle --map node=node1,id=1234:5678`);
    await choose(main(it), 'Add', 'PCI device');
    await field(it, 'Mapped device').waitFor();
    await inspect(it, 'add-pci');
    await submit(it, 'Add', { 'Mapped device': 'gpu' });
    await choose(main(it), 'Add', 'USB device');
    await submit(it, 'Add', { 'Mapped device': 'dongle', 'USB 3': true });
    await says('qm config 102', /^hostpci0: mapping=gpu$[^]*^usb0: mapping=dongle,usb3=1$/m);
    await main(it).getByText('USB device (usb0)').waitFor();
    await inspect(it, 'hardware');
});

journey('VM: boot order, agent, start order and address have forms; it becomes a template', async (it) => {
    sh('qm create 103 --memory 32 --net0 virtio,bridge=vmbr0 --scsi0 shared:0.01');
    await go(it, '/guest/103/options');
    await press(main(it), 'Edit Boot Order');
    await enter(it, { 'Device 1': 'net0', 'Device 2': 'scsi0' });
    await inspect(it, 'boot-order');
    await submit(it, 'Save');
    await press(main(it), 'Edit QEMU Guest Agent');
    await submit(it, 'Save', { Enabled: true, 'Freeze file systems': false });
    await press(main(it), 'Edit Start/Shutdown order');
    await submit(it, 'Save', { Order: '2', 'Startup delay (s)': '30' });
    await main(it).getByText('Order: 2').waitFor();
    await inspect(it, 'vm-options');
    await go(it, '/guest/103/cloud-init');
    await main(it)
        .getByRole('row', { name: /net0 not configured/ })
        .waitFor();
    await press(main(it), 'Edit Address of net0');
    await submit(it, 'Save', { 'IPv4/CIDR': 'dhcp' });
    assert.match(
        sh('qm config 103'),
        /^agent: 1,freeze-fs=0$[^]*^boot: order=net0;scsi0$[^]*^ipconfig0: ip=dhcp$[^]*^startup: (order=)?2,up=30$/m,
    );
    await choose(main(it), 'More actions', 'Convert to template');
    await submit(it, 'Convert to template');
    await says('qm config 103', /^template: 1/m);
});

/* ------------------------------------------------------------------ node */

journey('node: a network change is reviewed and reverted', async (it) => {
    await go(it, '/node/node2/network');
    await main(it).getByRole('cell', { name: 'vmbr0', exact: true }).waitFor();
    await choose(main(it), 'Add', 'Bridge');
    await enter(it, { Name: 'vmbr7', 'IPv4/CIDR': '10.9.9.1/24' });
    await inspect(it, 'network-bridge');
    await submit(it, 'Add');
    await card(it, 'Pending changes').getByText('+iface vmbr7').waitFor();
    await inspect(it, 'network');
    sh('pvesh create /nodes/node2/network --iface vmbr8 --type bridge');
    await press(main(it), 'Apply');
    await press(dialog(it), 'Apply');
    await dialog(it).getByText('no longer those shown').waitFor();
    await press(dialog(it), 'Cancel');
    await card(it, 'Pending changes').getByText('+iface vmbr8').waitFor();
    await press(main(it), 'Revert');
    await submit(it, 'Revert');
    await main(it).getByText('vmbr7').first().waitFor({ state: 'hidden' });
});

const noIfupdown2 = !process.env.IFUPDOWN2 && sh('command -v ifreload || :') === '' && 'there is no ifupdown2';

journey(
    'node: a network change is applied',
    async (it) => {
        sh(
            'for dir in /etc/iproute2/rt_tables.d /var/tmp; do [ ! -d $dir ] || mount -t tmpfs none $dir; done',
            'node2',
        );
        if (process.env.IFUPDOWN2)
            sh(
                `cd '${process.env.IFUPDOWN2}'; mount -t tmpfs none /usr/local/sbin; mkdir -p /run/network
            cp -r etc/network/ifupdown2 /etc/network/
            for name in ifup ifdown ifquery ifreload; do ln -s $PWD/usr/share/ifupdown2/ifupdown2 /usr/local/sbin/$name; done`,
                'node2',
            );
        await go(it, '/node/node2/network');
        await main(it).getByRole('cell', { name: 'vmbr0', exact: true }).waitFor();
        await choose(main(it), 'Add', 'Bridge');
        await submit(it, 'Add', { Name: 'vmbr7' });
        await press(main(it), 'Edit vmbr7');
        await submit(it, 'Save', { 'IPv4/CIDR': '10.9.9.2/24' });
        await card(it, 'Pending changes').getByText('10.9.9.2/24').waitFor();
        await press(main(it), 'Apply');
        await runTask(it, 'Apply');
        assert.match(sh('ip -br addr show vmbr7', 'node2'), /10\.9\.9\.2\/24/);
    },
    noIfupdown2,
);

journey('node: a ZFS pool on both nodes, a volume group and a directory', async (it) => {
    const loops: string[] = [];
    const newDisk = (node: string) => {
        const disk = sh(
            `f=/var/lib/vz/disk${loops.length}.img; truncate -s 320M $f; losetup --find --show --partscan $f`,
            node,
        );
        assert.match(disk, /^\/dev\/loop\d+$/);
        loops.push(disk);
        return disk;
    };
    const create = async (kind: string, name: string, disks: Record<string, string>) => {
        await choose(main(it), 'Create', kind);
        await enter(it, { Name: name, node2: 'node2' in disks, 'Enter device paths': true });
        for (const [node, disk] of Object.entries(disks)) await enter(it, { [`Disks of ${node}`]: disk });
        await inspect(it, `create-${name}`);
        await runTask(it, 'Create');
    };
    try {
        const [group, directory] = [newDisk('node1'), newDisk('node1')];
        sh(`mount -o remount,rw /etc; mkdir -p /etc/systemd/system /etc/lvm /mnt/pve; mount -t tmpfs mounts /mnt/pve
            mount -t tmpfs units /etc/systemd/system; mount -t tmpfs lvm /etc/lvm
            echo 'devices { global_filter = [ "a|^${group}$|", "r|.*|" ] }' > /etc/lvm/lvm.conf`);
        await go(it, '/node/node1/disks');
        await create('ZFS pool', 'labpool', { node1: newDisk('node1'), node2: newDisk('node2') });
        assert.match(sh('pvesh get /storage/labpool; zpool list labpool', 'node2'), /node1,node2[^]*ONLINE/);
        await create('Volume group', 'labgroup', { node1: group });
        await create('Directory', 'labdir', { node1: directory });
        await main(it)
            .getByRole('row', { name: /labgroup Volume group/ })
            .waitFor();
        await main(it).getByText('/mnt/pve/labdir').waitFor();
        await inspect(it, 'disks');
        await press(main(it).getByRole('row', { name: /labpool.*ONLINE/ }), 'Details of labpool');
        await dialog(it)
            .getByRole('row', { name: /loop.*ONLINE/ })
            .waitFor();
        await inspect(it, 'pool-health');
        await press(dialog(it), 'Close');
    } finally {
        sh('for id in labpool labgroup labdir; do pvesm remove $id || :; done; umount /mnt/pve/labdir || :');
        for (const node of ['node1', 'node2']) sh('zpool destroy labpool || :; rmdir /labpool || :', node);
        sh(`losetup -d ${loops.join(' ')}`);
    }
});

journey('node: certificate, DNS, time zone and journal', async (it) => {
    sh('mount -o remount,rw /etc', 'node2'); /* the host's own copy */
    await go(it, '/node/node2/system');
    await press(card(it, 'DNS'), 'Edit');
    await submit(it, 'Save', { 'DNS domain': 'lab.example', 'DNS server 1': '10.77.0.254' });
    assert.match(sh('cat /etc/resolv.conf', 'node2'), /^search lab.example\nnameserver 10.77.0.254/);
    await press(card(it, 'Time'), 'Edit');
    await submit(it, 'Save', { 'Time zone': 'Europe/Berlin' });
    await card(it, 'Time').getByText('Europe/Berlin').waitFor();
    const [key = '', chain = ''] = sh(
        'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=own.example',
    ).split(/(?=-----BEGIN CERT)/);
    await press(card(it, 'Certificates'), 'Upload');
    await submit(it, 'Upload', { 'Certificate chain (PEM)': chain, 'Private key (PEM)': key });
    await main(it).getByText('own.example').first().waitFor();
    await inspect(it, 'system');
    await press(card(it, 'Certificates'), 'Remove');
    await submit(it, 'Remove');
    await main(it).getByText('own.example').first().waitFor({ state: 'hidden' });

    await go(it, '/node/node1/journal');
    await main(it).getByLabel('Search the journal').fill('no such [text');
    await press(main(it), 'Search');
    await main(it).getByText('No entry matches.').waitFor();
    await main(it).getByLabel('Search the journal').fill('QUOR');
    await press(main(it), 'Search');
    await main(it).locator('pre').getByText(/quor/).waitFor();
    await inspect(it, 'journal');
});

/* ------------------------------------------------------------------ cluster */

journey('cluster: options, mappings, keyrings and CHAP', async (it) => {
    await go(it, '/dc/options');
    await press(main(it), 'Edit HA settings');
    await enter(it, { 'Shutdown policy': 'migrate' });
    await inspect(it, 'ha-options');
    await submit(it, 'Save');
    await press(main(it), 'Edit Cluster resource scheduling');
    await submit(it, 'Save', { Scheduler: 'static', 'Rebalance on start': true });
    await press(main(it), 'Edit Migration settings');
    await enter(it, { Network: '10.77.0.0/24,type=insecure' });
    await press(dialog(it), 'Save');
    await dialog(it).getByText('must not contain a comma').waitFor();
    await submit(it, 'Save', { Network: '10.77.0.0/24' });
    assert.match(
        sh('cat /etc/pve/datacenter.cfg'),
        /ha: shutdown_policy=migrate\ncrs: ha=static,ha-rebalance-on-start=1\nmigration: network=10.77.0.0\/24$/,
    );
    await inspect(it, 'cluster-options');

    await go(it, '/dc/mappings');
    await press(card(it, 'Directories'), 'Add');
    await submit(it, 'Add', { Name: 'share', 'Directory on node1': '/mnt/shared' });
    await press(main(it), 'Edit share');
    await submit(it, 'Save', { 'Directory on node2': '/var/lib/vz' });
    assert.match(sh('cat /etc/pve/mapping/directory.cfg'), /node=node1,path=\/mnt\/shared[^]*node=node2/);
    await press(card(it, 'PCI devices'), 'Add');
    await field(it, 'Name').waitFor();
    await inspect(it, 'mapping-pci');
    await press(dialog(it), 'Cancel');
    await inspect(it, 'mappings');

    await go(it, '/dc/storage');
    await main(it).getByRole('table', { name: 'Definitions' }).waitFor();
    await choose(main(it), 'Add', 'rbd');
    await enter(it, {
        ID: 'ceph',
        Monitors: '10.77.0.254',
        Keyring: '[client.admin]\n\tkey = AQBkZXNrdG9wAAAAAAAAAAAAAAAAAAAAAAAAAA==',
        Disabled: true,
    });
    await inspect(it, 'storage-rbd');
    await submit(it, 'Add');
    await choose(main(it), 'Add', 'iscsi');
    await submit(it, 'Add', {
        ID: 'san',
        Portal: '10.77.0.254',
        Target: 'iqn.2026-01.lab:x',
        'CHAP user': 'ada',
        'CHAP secret': 'twelve-chars',
        Disabled: true,
    });
    assert.match(sh('cat /etc/pve/priv/ceph/ceph.keyring /etc/pve/priv/storage/san.*'), /AQBk[^]*twelve-chars/);
    assert.doesNotMatch(sh('cat /etc/pve/storage.cfg'), /AQBk|twelve/);
    await inspect(it, 'storages');
});

journey('cluster: a second link and a witness', async (it) => {
    await go(it, '/dc/cluster');
    await press(main(it), 'Add a link');
    await enter(it, { 'Address of node1': '10.77.1.1', 'Address of node2': '10.77.1.2' });
    await runTask(it, 'Add');
    await main(it).getByRole('columnheader', { name: 'Link 1' }).waitFor();
    const witness = 'quorate-witnessd --state /var/lib/quorate/witness';
    await press(main(it), 'Set up a witness');
    const token = sh(`${witness} setup 10.77.0.3`, 'node3');
    sh(`setsid ${witness} > /var/log/quorate/witness.log 2>&1 < /dev/null &`, 'node3');
    await says('ss -ltn', /:5407 /, 'node3');
    await enter(it, { Token: token });
    await runTask(it, 'Set up');
    await card(it, 'Quorum device').getByText('Connected', { exact: true }).waitFor();
    assert.equal(sh(`grep -rlF '${token.split('#')[2]}' /var/log || :`), '');
    await inspect(it, 'cluster');
});

journey('cluster: a fence device and a watchdog are tested', async (it) => {
    const secret = /^bmc_secret=(.*)/m.exec(
        readFileSync(
            `${process.env.QUORATE_LAB_DIR ?? '/var/lib/quorate-lab'}/${process.env.LAB_NAME}/lab.conf`,
            'utf8',
        ),
    )![1]!;
    await go(it, '/dc/ha/fencing');
    await press(card(it, 'Fence devices'), 'Add');
    await enter(it, {
        Name: 'strip',
        'Fence agent': 'fence_quorate_lab',
        Address: '10.77.0.254',
        Port: '6230',
        Password: secret,
        node2: true,
        'Outlet of node2': 'node2',
    });
    await inspect(it, 'fence-device');
    await submit(it, 'Add');
    await main(it).getByText('node2: not tested, not used').waitFor();
    await press(main(it), 'Test strip on node2');
    await enter(it, { 'Type node2 to confirm': 'node2' });
    await runTask(it, 'Cut the power');
    await main(it).getByText('node2: tested').waitFor();
    await press(main(it), 'Edit strip');
    await submit(it, 'Save');
    assert.match(sh('ha-manager status'), /strip tested/);
    assert.ok(!sh('pvesh get /cluster/ha/fence-devices; cat /var/log/quorate/*.log').includes(secret));

    await says('touch /etc/pve/probe && pvesh get /nodes/node2/time', /timezone/);
    await choose(card(it, 'Times'), 'Watchdog of node2', 'Test the watchdog');
    await submit(it, 'Reset the node', { 'Type node2 to confirm': 'node2' });
    await card(it, 'Times')
        .getByText(/fired after/)
        .waitFor();
    await inspect(it, 'fencing');
});

journey('cluster: only root changes fence devices, links, the witness and watchdogs', async () => {
    sh('pveum user add ada@pve; pveum acl modify / --users ada@pve --roles Administrator');
    const { value: secret } = JSON.parse(sh('pveum user token add ada@pve ci --privsep 0 --output-format json')) as {
        value: string;
    };
    const request = (verb: string, path: string, body = '') =>
        sh(
            `curl -sk --noproxy '*' -w ' %{http_code}' -X ${verb} -H 'Authorization: PVEAPIToken=ada@pve!ci=${secret}' ${body && `-d '${body}'`} https://127.0.0.1:8006/api2/json${path}`,
        );
    await eventually('the token works', () => request('GET', '/version').endsWith(' 200'));
    assert.doesNotMatch(request('GET', '/cluster/ha/fence-devices'), /options|secrets|digest| 403$/);
    for (const [verb, path, body] of [
        ['POST', '/cluster/ha/fence-devices', 'name=x&agent=fence_quorate_lab&nodes=node1'],
        ['PUT', '/cluster/ha/fence-devices/strip', 'nodes=node1'],
        ['DELETE', '/cluster/ha/fence-devices/strip'],
        ['POST', '/nodes/node1/ha/fence-test', 'target=node2'],
        ['POST', '/nodes/node1/softdog'],
        ['POST', '/cluster/config/links', 'addresses=10.77.1.0/24'],
        ['POST', '/cluster/config/qdevice', 'token=x'],
        ['DELETE', '/cluster/config/qdevice'],
    ] as const)
        assert.match(request(verb, path, body), / 403$/, `${verb} ${path}`);
    assert.throws(
        () =>
            on(
                'node1',
                'pvesh',
                'create',
                '/cluster/ha/fence-devices',
                '--name',
                'x',
                '--agent',
                'fence_quorate_lab',
                '--nodes',
                'node1',
                '--options',
                'ip=a\naction=on',
            ),
        /on one line/,
    );
});

journey('cluster: a health probe and a dependency', async (it) => {
    const idle = "--memory 32 --startup down=1 --args '-boot reboot-timeout=-1'";
    sh(
        `qm create 110 ${idle} --virtio0 local:0.01; qm create 111 ${idle}; qm create 112 ${idle} --virtio0 local:0.01
        ha-manager add vm:110; ha-manager add vm:111 --state stopped; ha-manager add vm:112`,
        'node2',
    );
    await go(it, '/guest/111/ha');
    await press(card(it, 'High availability'), 'Edit');
    await enter(it, { 'vm:110 VM 110': true, 'Health probe': 'http', Address: '10.77.0.254', Path: '/health' });
    await inspect(it, 'ha-resource');
    await submit(it, 'Save');
    assert.match(sh('ha-manager config'), /^(?=[^]*depends vm:110)[^]*probe http,address=10.77.0.254,path=\/health/);
});

journey('cluster: synchronous replication, its state and its predictions', async (it) => {
    await says('ha-manager status', /vm:110 \(node2, started\)[^]*vm:112 \(node2, started\)/);
    for (const vmid of [110, 112]) {
        await go(it, `/guest/${vmid}/ha`);
        await it.locator('.page-head').getByText(String(vmid)).first().waitFor();
        await press(card(it, 'High availability'), 'Edit');
        await submit(it, 'Save', { 'Maximum data loss (s)': '0' });
        await go(it, `/guest/${vmid}/replication`);
        await press(main(it), 'Add');
        await enter(it, { Target: 'node1', Synchronous: true, 'Timeout (s)': '3' });
        await inspect(it, 'replication-add');
        await submit(it, 'Add');
        await main(it)
            .getByRole('row', { name: new RegExp(`^in sync since .*${vmid}-0`) })
            .waitFor();
    }
    assert.match(sh('ha-manager config'), /max-loss 0[^]*max-loss 0/);
    assert.match(sh('cat /etc/pve/replication.cfg'), /sync 1\s+sync-timeout 3/);
    await go(it, '/guest/112/ha');
    await main(it).getByText('its disks are replicated to node1; that replica is in sync').waitFor();
    await go(it, '/dc/ha/what-if?fail=node2');
    await main(it)
        .getByRole('row', { name: /vm:112.*Its replica is in sync: no write is lost/ })
        .waitFor();
    await inspect(it, 'what-if-sync');

    const other = await newPage();
    await other.goto(lab('url', 'node2').split('\n')[0]!);
    await logIn(other);
    await other.locator('.page').waitFor();
    lab('power', 'off', 'node1');
    await other.getByRole('button', { name: /^Show findings/ }).click();
    await main(other)
        .getByText(/VM 110 would lose writes in a failover: its replica is not in sync.*The same applies to VM 112/s)
        .first()
        .waitFor({ state: 'attached' });
    await go(other, '/dc/replication');
    await main(other)
        .getByRole('row', { name: /^not in sync since .*: .+ node1 is down 112-0/ })
        .waitFor();
    await inspect(other, 'replication-out-of-sync');
    await go(other, '/guest/112/ha');
    await main(other)
        .getByText(/its synchronous replica on node1 is not in sync: ./)
        .waitFor();
    lab('power', 'on', 'node1');
    await go(other, '/dc/replication');
    await main(other).getByText('in sync', { exact: true }).nth(1).waitFor();
    await inspect(other, 'replication');
    await other.context().close();
});

journey('cluster: a replica in sync loses nothing, and the loss of a held VM is accepted', async (it) => {
    await it.reload();
    await go(it, '/guest/110/replication');
    await press(main(it), 'Edit 110-0');
    await submit(it, 'Save', { Synchronous: false });
    await main(it)
        .getByRole('row', { name: /^OK 110-0/ })
        .waitFor();
    await says('ha-manager explain vm:110', /that replica is \d+ s old/);
    await says('ha-manager explain vm:112', /that replica is in sync/);

    lab('power', 'off', 'node2');
    await says('ha-manager status', /vm:112 \(node1, started\)/);
    await go(it, '/dc/ha/timeline');
    await main(it)
        .getByRole('row', { name: /112.*none: its replica was in sync/ })
        .waitFor();
    await inspect(it, 'timeline-sync');
    await go(it, '/dc/overview');
    await card(it, 'What HA is doing').getByRole('button', { name: 'Accept the loss of vm:110' }).waitFor();
    await inspect(it, 'held');
    await go(it, '/guest/110');
    await press(card(it, 'Why here?'), 'Start from the replica');
    await submit(it, 'Start from the replica');
    await says('ha-manager status', /vm:110 \(node1, started\)/);
});
