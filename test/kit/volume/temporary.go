package volume

import "testing"

// Ext4 mounts a volume of size bytes for the duration of a test.
func Ext4(t testing.TB, size int64) *Volume {
	t.Helper()
	v, err := New(t.TempDir(), size)
	check(t, err)
	t.Cleanup(func() { check(t, v.Unmount()) })
	return v
}

// Tmpfs mounts a tmpfs of size bytes for the duration of a test.
func Tmpfs(t testing.TB, size int64) (dir string) {
	t.Helper()
	dir = t.TempDir()
	unmount, err := MountTmpfs(dir, size)
	check(t, err)
	t.Cleanup(func() { check(t, unmount()) })
	return dir
}

// check avoids testify, because lockd-jepsen links this package.
func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
