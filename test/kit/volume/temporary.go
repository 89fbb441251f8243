package volume

import (
	"fmt"
	"testing"
)

// Ext4 mounts a volume of size bytes for the duration of a test.
func Ext4(t testing.TB, size int64) *Volume {
	t.Helper()
	v, err := New(t.TempDir(), size)
	check(t, err)
	t.Cleanup(func() { check(t, v.Unmount()) })
	return v
}

// Tmpfs mounts a tmpfs of size bytes for the duration of a test. It can be far smaller than a
// Volume, but its only fault is that it fills up.
func Tmpfs(t testing.TB, size int64) (dir string) {
	t.Helper()
	dir = t.TempDir()
	check(t, run("mount", "-t", "tmpfs", "-o", fmt.Sprint("mode=700,size=", size), "tmpfs", dir))
	// A parallel test's child has copies of this process's descriptors until it execs.
	t.Cleanup(func() { check(t, run("umount", "--lazy", dir)) })
	return dir
}

// check avoids testify, because lockd-jepsen links this package.
func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
