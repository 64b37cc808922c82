#!/usr/bin/env python3
"""api-noise.py USER VERBS [SEED]: on a node, as root: calls every method that the API says it has by apid's
socket, as USER, with noise for its parameters, one at a time and all at once. Prints, and fails for,
calls that got no answer, or an error without a reason. Nothing is turned off or cut off on purpose."""
import http.client, json, random, re, socket, sys, urllib.parse

user, verbs = sys.argv[1], sys.argv[2].split(',')
random.seed(int(sys.argv[3]) if len(sys.argv) > 3 else 1)
# What would end the node, its network or the cluster, if it is allowed.
LEFT_OUT = ('/events', '/openapi', '/nodes/{node}/status', '/network', '/services', '/cluster/config', '/arm-ha', '/dns', '/hosts', '/time', '/password')

NOISE = ['', ' ', '\n', 'a\nb', '0', '-1', '1', '99999999999999999', '1e999', 'x' * 5000, '../../etc/passwd', '%', '%s%n',
         'a,b;c d', '=', 'a=b', ',', 'vm:100', 'é\u2028', '"', '{}', '[]', 'null', '/', '//', '@', '!', 'root@pam', ':', 'a:b',
         'local:', 'local:iso/x.iso', 'local:100/vm-100-disk-0.raw', 'node1', 'node9', '100', '4242', '0100', '10.0.0.1/24', '*/5']
KNOWN = {'node': 'node1', 'vmid': '100', 'storage': 'local', 'userid': 'ada@pve', 'sid': 'vm:100', 'realm': 'pve', 'iface': 'eth0',
         'service': 'pveproxy', 'volume': 'local:iso/x.iso', 'upid': 'UPID:node1:00000001:00000001:00000001:x:y:root@pam:'}


class Socket(http.client.HTTPConnection):
    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(60)
        self.sock.connect('/run/quorate/apid.sock')


def call(verb, path, body):
    global line
    for _ in range(2):
        try:
            headers = {'Quorate-User': user, 'Quorate-Client': '127.0.0.1'}
            if verb in ('POST', 'PUT'):
                data = json.dumps(body)
                headers['Content-Type'] = 'application/json'
            else:
                path, data = path + '?' + urllib.parse.urlencode(body, True), None
            line.request(verb, path, data, headers)
            answer = line.getresponse()
            text = answer.read()
            if answer.getheader('Connection') == 'close':
                line.close()
            return answer.status, answer.reason, text
        except (http.client.HTTPException, OSError) as error:
            line = Socket('node')
            last = error
    return 0, repr(last), b''


line = Socket('node')
api = json.loads(call('GET', '/api2/json/openapi', {})[2])
api = api.get('data', api)
count, odd = 0, {}
for path, methods in sorted(api['paths'].items()):
    for verb, method in methods.items():
        verb = verb.upper()
        if verb not in verbs or (verb != 'GET' and any(word in path for word in LEFT_OUT)) or path.endswith(LEFT_OUT[:2]):
            continue
        names = [p['name'] for p in method.get('parameters', [])]
        content = method.get('requestBody', {}).get('content', {})
        for kind in content.values():
            names += list(kind.get('schema', {}).get('properties', {}))
        own = re.findall(r'{([^}]+)}', path)
        free = [name for name in names if name not in own]
        rounds = [{}] + [{name: random.choice(NOISE)} for name in free for _ in range(2)]
        rounds += [{name: random.choice(NOISE) for name in free} for _ in range(4)]
        rounds += [{name: random.choice([None, [], {}, [1, 'x'], True, 1.5, [[]]]) for name in free}] if verb in ('POST', 'PUT') else []
        for body in rounds:
            filled = path
            for name in own:
                value = KNOWN.get(name, 'x') if random.random() < 0.8 else random.choice(NOISE)
                filled = filled.replace('{%s}' % name, urllib.parse.quote(value, safe=''))
            status, reason, text = call(verb, '/api2/json' + filled, body)
            count += 1
            if status in (0, 595, 596, 597) or 'for an unknown reason' in reason:
                odd.setdefault((verb, path, status, reason[:90]), (filled, json.dumps(body)[:300]))
for (verb, path, status, reason), example in odd.items():
    print(f'{verb} {path}: {status} {reason}\n    {example}')
print(f'{count} calls, {len(odd)} odd')
sys.exit(bool(odd))
