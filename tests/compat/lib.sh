# shellcheck shell=bash
# For the scripts that `run` starts. RELEASE is the directory that build-release prints. They exchange files in RECORDS.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/../lab/lib.sh"
here=$(cd "$(dirname "$0")" && pwd)
lab_tolerance_s=15

# responses STEP [FILE]: responses.py on node1, which prints each failure or difference. Its record is /mnt/shared/responses.json.
responses() {
    on node1 python3 -B "$here/responses.py" "$RELEASE/source" "$(lab password)" "$1" /mnt/shared/responses.json "${@:2}" 2>&1
}

# populate: both labs get the same objects
populate() {
    within 120 on node1 curl -ksf --noproxy '*' https://127.0.0.1:8006/api2/json/access/domains && responses change
}
