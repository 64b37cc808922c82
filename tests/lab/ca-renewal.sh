#!/bin/bash
# A VM migrates while the cluster's CA file still contains an expired predecessor.
# shellcheck source=tests/lab/lib.sh
. "$(dirname "$0")/lib.sh"
lab_up 2 --profile steady

on node1 sh -ec 'cd /run; touch index; printf "[ca]\ndefault_ca=old\n[old]\ndatabase=index\nserial=serial\npolicy=any\n[any]\ncommonName=supplied\n[v3]\nbasicConstraints=CA:true\n" > ca.cnf
    openssl req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -subj /CN=old -keyout old.key -out old.csr
    openssl ca -batch -notext -config ca.cnf -extensions v3 -selfsign -keyfile old.key -in old.csr -outdir . -md sha256 -rand_serial \
        -startdate 20100101000000Z -enddate 20200101000000Z -out old.pem
    cat old.pem >> /etc/pve/pve-root-ca.pem' 2> /dev/null && caught_up node2
ok "the file has an expired CA"
guest_create_idle node1 100 > /dev/null && on node1 qm start 100
on node1 qm migrate 100 node2 --online > /dev/null && guest_runs_on 100 node2
ok "a VM migrates live"
