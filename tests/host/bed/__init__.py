"""The test bed: hosts as QEMU VMs with Debian's kernel. The program is ../testbed."""
