package local

import (
	"strings"
	"testing"
)

// Only mounts that are certainly private produce a warning.
func TestConfinedMount(t *testing.T) {
	const mounts = `27 1 254:0 / / rw,relatime - ext4 /dev/vda rw
30 27 0:25 /systemd-private-4c-backup.service-x1/tmp /tmp rw,nosuid shared:5 master:1 - tmpfs tmpfs rw
31 27 254:0 /var/tmp/systemd-private-4c-backup.service-x2/tmp /var/tmp rw - ext4 /dev/vda rw
32 27 0:30 / /run rw - tmpfs tmpfs rw
33 27 0:31 / / rw,relatime - overlay overlay rw,lowerdir=/l,upperdir=/u,workdir=/w
34 33 254:0 /srv/locks /locks rw - ext4 /dev/vda rw
`
	const container = initialPIDNamespace - 5
	for _, c := range []struct {
		mount int
		pids  uint32
		says  string
	}{
		{27, initialPIDNamespace, ""},
		{30, initialPIDNamespace, "PrivateTmp"},
		{31, initialPIDNamespace, "PrivateTmp"},
		{32, initialPIDNamespace, ""},
		{33, initialPIDNamespace, ""}, // a live system
		{33, 0, ""},
		{33, container, "this container"},
		{34, container, ""},
		{3, container, ""},
	} {
		if got := confinedMount([]byte(mounts), c.mount, c.pids); (got == "") != (c.says == "") ||
			!strings.Contains(got, c.says) {
			t.Errorf("mount %d, namespace %#x: %q", c.mount, c.pids, got)
		}
	}
}
