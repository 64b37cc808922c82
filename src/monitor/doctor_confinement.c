#include "monitor/doctor_confinement.h"
#include "cfs/client/cluster_version.h"
#include "cfs/client/datacenter.h"

void
doctor_check_confinement(Doctor *doctor)
{
    g_autofree char *value = datacenter_get(doctor->cluster->cfs, "confine");

    if (value == NULL && cluster_version_at_least(doctor->cluster->cfs, 5)) {
        finding_add(doctor, WARNING, "confinement",
                    "Run 'pvesh set /cluster/options --confine 1', "
                    "then migrate or restart each VM. '--confine 0' ends this warning.",
                    "VMs are not confined: a flaw in QEMU would give a guest the whole cluster");
    }
}
