package volume

// A Test is what this package needs of a testing.TB. lockd-jepsen must not link that package.
type Test interface {
	Helper()
	Fatal(args ...any)
	Cleanup(func())
	TempDir() string
}

// Ext4 mounts a volume of size bytes for the duration of a test.
func Ext4(t Test, size int64) *Volume {
	t.Helper()
	v, err := New(t.TempDir(), size)
	check(t, err)
	t.Cleanup(func() { check(t, v.Unmount()) })
	return v
}

// Tmpfs mounts a tmpfs of size bytes for the duration of a test.
func Tmpfs(t Test, size int64) (dir string) {
	t.Helper()
	dir = t.TempDir()
	unmount, err := MountTmpfs(dir, size)
	check(t, err)
	t.Cleanup(func() { check(t, unmount()) })
	return dir
}

func check(t Test, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
