"""disk_writer.py VMID MODEL STOP [--ignore-pause]: writes and zeroes at random through virtio0 of a running VM,
until the file STOP exists. Each change is also made to the raw file MODEL. Runs inside a lab host, and prints a line
when it is under way."""
import json
import os
import random
import socket
import sys
import time

SLOT = 256 << 10
vmid, model_path, stop_path = sys.argv[1:4]
model = os.open(model_path, os.O_RDWR)
dice = random.Random(int(vmid))
slots = dice.sample(range(16, os.fstat(model).st_size // SLOT), 24) + list(range(4, 12))  # in holes, and over data


def ask(stream, command, **arguments):
    print(json.dumps({"execute": command, "arguments": arguments}), file=stream, flush=True)
    while "return" not in (reply := json.loads(stream.readline())):
        assert "error" not in reply, reply
    return reply["return"]


def io(stream, command):
    line = f'qemu-io -d /machine/peripheral/virtio0/virtio-backend "{command}"'
    assert not ask(stream, "human-monitor-command", **{"command-line": line})


def change(stream, slot):
    """The request is still in flight when the monitor is free again."""
    offset, length = slot * SLOT + dice.randrange(256) * 512, dice.randrange(1, 256) * 512
    value = dice.choice([0, dice.randrange(1, 256), dice.randrange(1, 256)])
    if value == 0 and dice.random() < 0.5:
        offset, length = slot * SLOT, SLOT
    io(stream, f"aio_write -q {f'-P {value}' if value else '-z -u'} {offset} {length}")
    os.pwrite(model, bytes([value]) * length, offset)


count, is_last = 0, False
while not is_last:
    is_last = os.path.exists(stop_path)
    with socket.socket(socket.AF_UNIX) as line:
        line.connect(f"/run/qemu-server/{vmid}.qmp")
        with line.makefile("rw") as monitor:
            ask(monitor, "qmp_capabilities")
            io(monitor, "aio_flush")
            if not is_last and ("--ignore-pause" in sys.argv or ask(monitor, "query-status")["running"]):
                for chosen in dice.sample(slots, 3):
                    change(monitor, chosen)
                    count += 1
                    if count == 30:
                        print("writing", flush=True)
    time.sleep(0.005)
