#!/usr/bin/env python3
"""api.py BUILD SECONDS: see api.sh. Prints a line for each figure with its limit; status 1 if one breaks."""
import json, os, re, shutil, statistics, subprocess, sys, tempfile, time

build, seconds = os.path.abspath(sys.argv[1]), int(sys.argv[2])
broken = 0


def lab(*words, **more):
    return subprocess.run([f'{build}/quorate-lab', '--lab', 'apibench', *words], text=True,
                          capture_output=True, **more)


def on(*words, **more):
    done = lab('exec', 'node1', '--', *words, **more)
    if done.returncode:
        sys.exit(f'{words}: {done.stderr}{done.stdout}')
    return done.stdout


def figure(name, value, limit, good, unit=''):
    global broken
    broken += not good
    print(f'{"ok " if good else "NOT"} {name}: {value}{unit} (limit {limit}{unit})', flush=True)


def rate(url, *headers):
    words = [word for header in headers for word in ('-H', header)]
    out = on('wrk', '-t1', '-c16', f'-d{seconds}', *words, url)
    if 'Non-2xx' in out:
        sys.exit(f'{url}: {out}')
    return float(re.search(r'Requests/sec:\s+([\d.]+)', out)[1])


# A file goes from the client to the storage piece by piece; what proxyd ever held is what the kernel has noted.
UPLOAD = '''
truncate -s 4G "$1/big.iso"
peak() { awk '/VmHWM/ { print int($2 / 1024) }' "/proc/$(pgrep -o -x quorate-proxyd)/status"; }
curl -ksf -H "Authorization: $2" -F content=iso -F "filename=@$1/big.iso" \\
    https://127.0.0.1:8006/api2/json/nodes/node1/storage/local/upload > "$1/answer" || exit
peak
rm -f "$1/big.iso"
'''

NGINX = '''worker_processes 1; daemon on; pid {0}/pid; error_log {0}/error;
events {{ worker_connections 4096; }}
http {{ access_log {0}/access; types {{ text/javascript js; application/json json; }}
server {{ listen 127.0.0.1:9443 ssl; ssl_certificate {0}/cert; ssl_certificate_key {0}/key; root {0}; }} }}'''

IN_NODE = r'''
import http.client, json, resource, socket, ssl, sys, time
context = ssl._create_unverified_context()
token, what, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

def pss():
    total = 0
    import glob
    for comm in glob.glob('/proc/[0-9]*/comm'):
        if open(comm).read().strip() in ('quorate-proxyd', 'quorate-apid'):
            total += int([l for l in open(comm[:-4] + 'smaps_rollup') if l.startswith('Pss:')][0].split()[1])
    return total / 1024

def p99(seconds):
    took, end = [], time.monotonic() + seconds
    link = http.client.HTTPSConnection('127.0.0.1', 8006, context=context)
    while time.monotonic() < end:
        begin = time.monotonic()
        link.request('GET', '/api2/json/version', headers={'Authorization': token})
        link.getresponse().read()
        took.append(time.monotonic() - begin)
    return sorted(took)[int(len(took) * .99)] * 1000

if what == 'streams':
    before, links = pss(), []
    for _ in range(count):
        link = context.wrap_socket(socket.create_connection(('127.0.0.1', 8006)))
        link.sendall(f'GET /api2/json/cluster/events HTTP/1.1\r\nHost: x\r\nAuthorization: {token}\r\n\r\n'.encode())
        links.append(link)
    for link in links:
        assert b' 200' in link.recv(12), 'no event stream'
    time.sleep(8)
    print(json.dumps(pss() - before))
else:
    import os
    alone, (ready, told) = p99(count), os.pipe()
    child = os.fork()      # of its own, so that it does not take the measuring one's turns
    if child == 0:
        links = [context.wrap_socket(socket.create_connection(('127.0.0.1', 8006))) for _ in range(300)]
        os.write(told, b'x')
        while True:        # half say nothing, half a byte of a request now and then
            for link in links[::2]:
                try:
                    link.sendall(b'G')
                except OSError:
                    pass
            time.sleep(1)
    os.read(ready, 1)
    beside = p99(count)
    os.kill(child, 9)
    print(json.dumps([alone, beside]))
'''

missing = [program for program in ('wrk', 'nginx') if shutil.which(program) is None]
if missing:
    print(f'skipped: {" and ".join(missing)} missing: tools/deps bench')
    sys.exit(0)
folder = tempfile.mkdtemp()
try:
    print(lab('up', '--nodes', '1').stdout.strip().split('\n')[-1])
    open(f'{folder}/program', 'w').write(IN_NODE)
    open(f'{folder}/conf', 'w').write(NGINX.format(folder))
    open(f'{folder}/version.json', 'w').write('{"data":{"quorate":"0.1.0","release":"9.2","version":"9.2.0"}}')
    www = f'{build}/www'
    os.makedirs(www, exist_ok=True)
    script = 'bench-ABCD2345.js'
    for place in (www, folder):
        open(f'{place}/{script}', 'w').write('x' * 20000)
    os.chmod(folder, 0o755)
    for name, source in (('cert', 'pve-ssl.pem'), ('key', 'pve-ssl.key')):
        open(f'{folder}/{name}', 'w').write(on('cat', f'/etc/pve/nodes/node1/{source}'))
    on('nginx', '-c', f'{folder}/conf')
    on('pveum', 'user', 'add', 'bench@pve')
    on('pveum', 'acl', 'modify', '/', '--users', 'bench@pve', '--roles', 'PVEAuditor')
    secret = json.loads(on('pveum', 'user', 'token', 'add', 'bench@pve', 'rate', '--privsep', '0', '--output-format', 'json'))['value']
    token = f'PVEAPIToken=bench@pve!rate={secret}'

    ours, peer = [], []
    for _ in range(2):
        ours.append(rate(f'https://127.0.0.1:8006/{script}'))
        peer.append(rate(f'https://127.0.0.1:9443/{script}'))
    ratio = max(ours) / max(peer)
    figure(f'static file of 20 kB: {max(ours):.0f}/s, nginx {max(peer):.0f}/s, ratio', round(ratio, 2), 0.2, ratio >= 0.2)
    turns = [(rate('https://127.0.0.1:8006/api2/json/version', f'Authorization: {token}'),
              rate('https://127.0.0.1:9443/version.json')) for _ in range(3)]
    ours, peer = map(statistics.median, zip(*turns))
    figure(f'/version: {ours:.0f}/s, nginx {peer:.0f}/s, ratio', round(ours / peer, 2), 0.2, ours / peer >= 0.2)

    on('pveum', 'acl', 'modify', '/storage/local', '--users', 'bench@pve', '--roles', 'PVEDatastoreAdmin')
    begin = time.monotonic()
    peak = int(on('bash', '-c', UPLOAD, 'upload', folder, token))
    figure(f'memory of proxyd after an upload of 4 GiB ({time.monotonic() - begin:.0f} s)', peak, 32, peak <= 32, ' MiB')

    alone, beside = json.loads(on('python3', f'{folder}/program', token, 'slow', str(seconds)))
    figure(f'p99 of /version beside 300 slow clients ({alone:.1f} ms alone)', round(beside, 1), round(2 * alone, 1), beside <= 2 * alone, ' ms')
    grown = json.loads(on('python3', f'{folder}/program', token, 'streams', '1000'))
    figure('1,000 idle event streams', round(grown, 1), 64, grown <= 64, ' MiB')

    password, took = lab('password').stdout.strip(), []
    for _ in range(7):
        took.append(1000 * float(on('curl', '-ks', '-o', '/dev/null', '-w', '%{time_total}', 'https://127.0.0.1:8006/api2/json/access/ticket',
                                    '-d', 'username=root@pam', '-d', f'password={password}')))
    figure('login', round(statistics.median(took)), 300, statistics.median(took) <= 300, ' ms')
finally:
    lab('exec', 'node1', '--', 'nginx', '-c', f'{folder}/conf', '-s', 'stop')
    lab('down')
    subprocess.run(['rm', '-rf', folder, f'{build}/www/bench-ABCD2345.js'])
sys.exit(broken > 0)
