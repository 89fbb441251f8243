package local

import (
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/internal/filesys"
)

const (
	shared  = ", which other hosts may share: run a cluster instead"
	copying = ", where writes can fail for lack of space: choose a directory in /run or /dev/shm"
	strange = "a filesystem that is not tmpfs, ramfs, ext4, XFS, F2FS or overlayfs"
)

// filesystems gives the problem with each known filesystem, or "" if there is none. On a suitable
// one, a preallocated file stays writable when the disk is full. Copy-on-write filesystems need new
// space for each write, and without it the kernel kills a process that writes through a mapping.
// Network filesystems do not share mappings between hosts, so each host would grant the same locks.
var filesystems = map[uint32]string{
	unix.TMPFS_MAGIC: "", unix.RAMFS_MAGIC: "", unix.OVERLAYFS_SUPER_MAGIC: "",
	unix.EXT4_SUPER_MAGIC: "", unix.XFS_SUPER_MAGIC: "", unix.F2FS_SUPER_MAGIC: "",
	unix.BTRFS_SUPER_MAGIC: "Btrfs" + copying, 0x2fc12fc1: "ZFS" + copying,
	unix.NFS_SUPER_MAGIC: "NFS" + shared, unix.CIFS_SUPER_MAGIC: "CIFS" + shared, unix.SMB2_SUPER_MAGIC: "SMB" + shared,
	unix.V9FS_MAGIC: "9P" + shared, unix.CEPH_SUPER_MAGIC: "Ceph" + shared, unix.FUSE_SUPER_MAGIC: "FUSE" + shared,
}

// unsuitable describes a directory's filesystem if it cannot hold locks.
func unsuitable(dir string) (string, error) {
	at, err := filesys.VolumeOf(dir)
	if wrong, known := filesystems[at.Magic]; known {
		return wrong, err
	}
	return strange, err
}
