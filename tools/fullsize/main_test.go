package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func writePackage(t *testing.T, file, source string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(source), 0o600))
	return dir
}

func TestSelectsWhatDependsOnShort(t *testing.T) {
	some := writePackage(t, "a_test.go", `package a
		func TestPlain(t *testing.T)    { kit.WaitFor(t, "", nil) }
		func TestLarge(t *testing.T)    { kit.Large(t) }
		func TestProperty(t *testing.T) { rapid.Check(t, nil) }
		func TestIndirect(t *testing.T) { cases[0]() }
		var cases = []func(){func() { newWorld().fill() }}
		func (w *world) fill() { w.n = kit.Size[uint64](100, 1) }`)
	all := writePackage(t, "b_test.go", `package b_test
		func TestMain(m *testing.M) { isShort = testing.Short() }
		func TestAny(t *testing.T)  {}`)
	none := writePackage(t, "c_test.go", "package c\nfunc TestOther(t *testing.T) {}")

	got, err := arguments([]string{some, all, none})
	require.NoError(t, err)
	require.Equal(t, []string{"-run=^(TestAny|TestIndirect|TestLarge|TestProperty)$", some, all}, got)

	_, err = arguments([]string{none})
	require.ErrorContains(t, err, "no test")
}

// The tests that call such a helper would silently never run at full size.
func TestRejectsSharedHelperThatDependsOnShort(t *testing.T) {
	dir := writePackage(t, "a.go", "package a\nfunc Contract(t *testing.T) { kit.Large(t) }")
	_, err := arguments([]string{dir})
	require.ErrorContains(t, err, "Contract depends on -short")
}
