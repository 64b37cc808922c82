#pragma once

/* The network file systems, by the type that a mount table or /etc/fstab shows for them. */
typedef enum {
    Q_NETWORK_FS_NONE, /* local, or not known */
    Q_NETWORK_FS_NFS,
    Q_NETWORK_FS_SMB,
    Q_NETWORK_FS_CEPH,       /* the kernel's client */
    Q_NETWORK_FS_CEPH_FUSE,  /* a mount of ceph-fuse */
    Q_NETWORK_FS_CEPH_OTHER, /* any other name for CephFS, such as fuse.ceph in /etc/fstab */
} QNetworkFs;

QNetworkFs q_network_fs_of(const char *type);
