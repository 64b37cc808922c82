"""The catalogue of findings, from tests/golden/findings.txt, which a unit test keeps equal to the product's."""
import re
from pathlib import Path

GOLDEN = Path(__file__).resolve().parents[1] / "golden/findings.txt"
OWN_PROGRAMS = "qm|qmrestore|vzdump|pve-firewall|pvecm|pvenode|pvesm|pvesr|pveum|pvesh|ha-manager"
PROGRAMS = f"{OWN_PROGRAMS}|systemctl|journalctl|corosync-cfgtool|zpool|qemu-img|cp"


def read_rows():
    """Returns "KIND[/CASE]" -> its columns. The consequences of an action are left out: the preflight's tests have those."""
    rows, row = {}, {}
    for line in GOLDEN.read_text().splitlines():
        if line.startswith(" "):
            row[line[:11].strip()] = line[11:]
        else:
            name, severity = line.split(": ")
            row = rows[name] = {"severity": severity}
    return {name: row for name, row in rows.items() if not name.endswith("/preflight")}


def kind_of(name):
    return name.split("/")[0]


def named_commands(text):
    """The commands in a remedy. Each ends at a quote that encloses it, or at the end of its clause."""
    quoted = rf"(?<!\w)'((?:{PROGRAMS}) [^']*)'"
    plain = rf"(?<![\w'/-])((?:{PROGRAMS}) .*?)(?=[.,;] |\.?$|\.?\n)"
    return [match[1] or match[2] for match in re.finditer(f"{quoted}|{plain}", text)]
