#pragma once
#include "base/section_config.h"
#include "guest/core/drive.h"
#include "guest/core/machine.h"

/*
 * From a configuration and what is known of this node to QEMU's command line. The same input gives
 * the same arguments, on every node: what the guest sees depends on the configuration alone.
 */
typedef enum {
    GUEST_RING_FITS,
    GUEST_RING_DIRECT, /* it hangs unless it goes past the page cache */
    GUEST_RING_HANGS
} GuestRing; /* io_uring, on some storages */

typedef struct {
    char *path;    /* NULL: an empty CD drive */
    char *format;  /* "raw", "qcow2" */
    bool shared;   /* other nodes open it too */
    bool cached;   /* the file system has no O_DIRECT (tmpfs): go through the page cache */
    bool no_scsi;  /* a device that is known not to take SCSI commands */
    bool deferred; /* it has not been opened yet */
    GuestRing ring;
    char *backing; /* (nullable): the raw image in a mounted backup, if @path is its overlay */
} GuestVolume;
void guest_volume_free(GuestVolume *volume);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestVolume, guest_volume_free)

/** guest_ha_cache: (nullable): the cache mode that replaces that of @drive under HA, if any */
const char *guest_ha_cache(const GuestDrive *drive, const GuestVolume *volume);

/** guest_ha_replaces_aio: whether the mode aio=io_uring of @drive is not used under HA */
bool guest_ha_replaces_aio(const GuestDrive *drive, const GuestVolume *volume);

/* Without KVM, QEMU before 9.0 loses writes in a live migration if the size of the memory is a
 * multiple of GUEST_UNSAFE_MEMORY_BYTES. A little more memory avoids that. */
enum { GUEST_UNSAFE_MEMORY_BYTES = 256 << 10, GUEST_PADDING_BYTES = 8 << 10, GUEST_SAFE_QEMU = 9 };

typedef enum {
    GUEST_PADDING_NONE,
    GUEST_PADDING_IF_NEEDED, /* the VM boots */
    GUEST_PADDING_KEPT,      /* it continues with memory that is padded */
} GuestPadding;

#define GUEST_WARNING "WARN: " /* begins those of GuestCommand.notes that are warnings */

typedef struct {
    const char *node;
    const char *run_dir;              /* /var/run/qemu-server */
    int cpus;                         /* of the node */
    const char *cpu_list, *numa_list; /* (nullable): its CPUs and NUMA nodes: "0-3,8" */
    int address_bits;                 /* of its processors; 0: not known */
    bool kvm;                         /* works here */
    bool vhost;                       /* /dev/vhost-net is there */
    bool io_uring;                    /* QEMU and kernel have it, and it works */
    bool guarded;                     /* under HA: will be recovered by other nodes */
    int newest_major, newest_minor;   /* machine version of the installed QEMU */
    const char *machine;              /* (nullable): type to run with, whatever is configured */
    const char *cpu;                  /* (nullable): likewise, the value of -cpu */
    const char *cpu_vendor; /* of its processors: "AuthenticAMD"; NULL: that of the VM's model */
    const char *keyboard;   /* (nullable): of datacenter.cfg, for a guest that names none */
    const char *nets_mtu;   /* (nullable): likewise, what cards are told: "net0=9000,net1=0" */
    GuestPadding padding;
    GHashTable *volumes;    /* drive id -> GuestVolume, for every drive that is not empty */
    GHashTable *bridge_mtu; /* bridge -> MTU as GINT_TO_POINTER */
    GHashTable *pci;    /* (nullable): "01:00" -> its functions on this node: "01:00.0;01:00.1" */
    GHashTable *mapped; /* (nullable): key -> GuestMapped, for every key that names a mapping */
    const QSectionConfig *cpu_models;   /* virtual-guest/cpu-models.conf; NULL: there is none */
    bool (*has_cpu)(const char *model); /* (nullable): asks the installed QEMU */
} GuestHost;

/* A network port that must be there before QEMU runs. */
typedef struct {
    char *id;     /* "net0" */
    char *ifname; /* "tap100i0" */
    char *bridge;
    char *mac;
    int tag;          /* VLAN; 0: none */
    char *trunks;     /* VLANs passed through, "5;10-20"; NULL: as the bridge does */
    double rate_mbps; /* MiB/s in each direction; 0: no limit */
    bool link_down;
    bool firewall;
    bool has_hook; /* the VM's hook script may change the port */
    bool vnet_hdr; /* virtio */
    int queues;    /* 0, 1: a single one */
} GuestPort;

/** guest_port_new: of NIC number @index, whose options @net name a bridge. */
GuestPort *guest_port_new(uint32_t vmid, int index, const QPropertyString *net);
void guest_port_free(GuestPort *port); /* NULL is fine */

/* A folder of the host whose server must listen before QEMU runs. */
typedef struct {
    char *id; /* "virtiofs0": its socket is run_dir/VMID.ID */
    char *path;
    char *cache; /* auto, always, metadata, never */
    bool direct, xattr, acl;
} GuestFolder;

typedef struct {
    GPtrArray *argv;       /* char *, argv[0] is the program */
    GPtrArray *ports;      /* GuestPort */
    GPtrArray *folders;    /* GuestFolder */
    GPtrArray *links_down; /* char *: ids of cards to unplug before the guest runs */
    GPtrArray *notes;      /* char *: what to tell the user, as "kvm is not available: …" */
    char *machine;         /* "pc-i440fx-7.2" */
    bool kvm;
    const char *lost_vars; /* firmware variables to begin with, in run_dir/VMID.efivars; or NULL */
    char *tpm_state;       /* of the TPM that must run before QEMU; or NULL */
    char *tpm_format;      /* of that volume */
    bool tpm_old;          /* it is a TPM 1.2 */
} GuestCommand;

/* Files of the firmware OVMF, as Debian has them. */
typedef struct {
    const char *code, *vars; /* paths; @vars is what a new efidisk0 begins with */
    int64_t vars_bytes;
    bool secure;
} GuestFirmware;
void guest_firmware_files(const GuestSection *section, bool q35, GuestFirmware *firmware);

/** guest_shared_memory: (transfer full): the file behind `ivshmem`; NULL: the guest has none */
char *guest_shared_memory(uint32_t vmid, const GuestSection *section);

/**
 * guest_qemu_command:
 * @vmid: of the guest
 * @section: the configuration, pending changes applied
 *
 * Errors: Q_ERROR_INVALID, naming the key: what cannot be built is refused, never left out quietly.
 */
GuestCommand *guest_qemu_command(uint32_t vmid, const GuestSection *section, const GuestHost *host,
                                 GError **error);
void guest_command_free(GuestCommand *command);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestCommand, guest_command_free)

/** guest_qemu_cpu: (transfer full): only the value of -cpu, for an x86 VM that has KVM if @host has
 */
char *guest_qemu_cpu(const GuestSection *section, const GuestHost *host, GError **error);

/** guest_command_text: as a shell reads it; @pretty: an option a line. (transfer full) */
char *guest_command_text(const GuestCommand *command, bool pretty);

/** guest_command_option: the value behind the first @option ("-cpu"): borrowed, or NULL */
const char *guest_command_option(const GuestCommand *command, const char *option);

/** guest_command_blockdev: the JSON of the -blockdev whose top node is @node: borrowed, or NULL */
const char *guest_command_blockdev(const GuestCommand *command, const char *node);

/** guest_net_check_mtu: whether card @id fits a bridge of @bridge_mtu (0: it has none).
 *  @nets_mtu: (nullable): as in GuestHost */
[[nodiscard]] bool guest_net_check_mtu(const char *id, const QPropertyString *net,
                                       const char *nets_mtu, int bridge_mtu, GError **error);

bool guest_cpu_model_is_arm(const char *name);
bool guest_cpu_flag_is_allowed(const char *flag);
