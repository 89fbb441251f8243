package local

import (
	"bufio"
	"bytes"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// initialPIDNamespace is the inode number of the host's PID namespace.
const initialPIDNamespace = 0xEFFFFFFC

// confined returns a warning if the directory is known to be private to a service or container.
func confined(dir *os.File) string {
	var mount int
	info, _ := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", dir.Fd()))
	for line := range strings.Lines(string(info)) {
		if n, _ := fmt.Sscanf(line, "mnt_id: %d", &mount); n == 1 {
			break
		}
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // on error there is no warning
	return confinedMount(mounts, mount, pidNamespace())
}

// confinedMount implements confined, given the contents of /proc/self/mountinfo. Many other mounts
// are private too, but are indistinguishable from shared ones.
func confinedMount(mounts []byte, id int, pids uint32) string {
	for lines := bufio.NewScanner(bytes.NewReader(mounts)); lines.Scan(); {
		fields := strings.Fields(lines.Text()) // ID parent device root point options optional... - type ...
		if len(fields) < 6 || fields[0] != fmt.Sprint(id) {
			continue
		}
		switch {
		case strings.Contains(fields[3], "/systemd-private-"):
			return "only this systemd service sees that directory (PrivateTmp): use one in /run"
		case strings.Contains(lines.Text(), " - overlay ") && pids != 0 && pids != initialPIDNamespace:
			return "only this container sees that directory: mount a host directory there to share its locks"
		}
	}
	return ""
}

// pidNamespace returns the ID of this process's PID namespace, or 0 if it is unknown.
func pidNamespace() uint32 {
	var at unix.Stat_t
	if err := unix.Stat("/proc/self/ns/pid", &at); err != nil {
		return 0
	}
	return uint32(at.Ino)
}
