#include "monitor/doctor_encryption.h"
#include "cfs/client/datacenter.h"

void
doctor_check_encryption(Doctor *doctor)
{
    g_autofree char *text = datacenter_text(doctor->cluster->cfs);

    if (datacenter_text_is_insecure(text, "migration")) {
        finding_add(doctor, WARNING, "unencrypted",
                    "Unless the network is trusted, remove type=insecure from the cluster option "
                    "migration, and delete the option migration_unsecure.",
                    "Migration is unencrypted: the network can read the memory and disks of VMs");
    }
    if (datacenter_text_is_insecure(text, "replication")) {
        finding_add(doctor, WARNING, "unencrypted",
                    "Unless the network is trusted, remove type=insecure from the cluster option "
                    "replication.",
                    "Replication is unencrypted: the network can read the disks of VMs");
    }
}
