"""kill-pvecm-at.py STEP WORD...: runs pvecm, and kills it when its record of a join or leave has reached STEP."""
import fcntl
import json
import os
import signal
import sys
from pathlib import Path

folder = os.open("/var/lib/quorate", os.O_RDONLY)
join = os.fork()
if join == 0:
    os.kill(os.getpid(), signal.SIGSTOP)
    os.execvp("pvecm", ["pvecm", *sys.argv[2:]])
fcntl.fcntl(folder, fcntl.F_SETOWN, join)
fcntl.fcntl(folder, fcntl.F_SETSIG, signal.SIGSTOP)
fcntl.fcntl(folder, fcntl.F_NOTIFY, fcntl.DN_RENAME | fcntl.DN_MULTISHOT)
record = "/var/lib/quorate/join.json"
while os.WIFSTOPPED(os.waitpid(join, os.WUNTRACED)[1]):
    if os.path.exists(record) and json.loads(Path(record).read_text())["step"] == sys.argv[1]:
        os.kill(join, signal.SIGKILL)
        os.waitpid(join, 0)
        sys.exit(0)
    os.kill(join, signal.SIGCONT)
sys.exit(1)
