package volume

import (
	"errors"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// ThawBelow thaws the file systems that are mounted below a directory, even if another process has
// frozen them.
func ThawBelow(dir string) error {
	return eachMountBelow(dir, func(path string) error {
		mount, err := os.Open(path)
		if err != nil {
			return nil // another mount hides it
		}
		_ = setFrozen(mount, false) // fails unless it is frozen
		return mount.Close()
	})
}

// UnmountBelow detaches all mounts below a directory. Their loop devices are freed with them.
func UnmountBelow(dir string) error {
	return eachMountBelow(dir, func(path string) error {
		return unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	})
}

// eachMountBelow calls do with each mount point, the latest first.
func eachMountBelow(dir string, do func(path string) error) error {
	table, err := os.ReadFile("/proc/self/mounts")
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	for _, line := range slices.Backward(strings.Split(string(table), "\n")) {
		if fields := strings.Split(line, " "); len(fields) > 1 {
			if path := unescape.Replace(fields[1]); strings.HasPrefix(path, dir+"/") {
				err = errors.Join(err, do(path))
			}
		}
	}
	return err
}
