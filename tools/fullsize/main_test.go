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
	external := writePackage(t, "b_test.go", `package b_test
		func TestAny(t *testing.T) { _ = testing.Short() }`)
	none := writePackage(t, "c_test.go", "package c\nfunc TestOther(t *testing.T) {}")

	got, err := arguments([]string{some, external, none}, sizedTests)
	require.NoError(t, err)
	require.Equal(t, []string{"-run=^(TestAny|TestIndirect|TestLarge|TestProperty)$", some, external}, got)

	_, err = arguments([]string{none}, sizedTests)
	require.ErrorContains(t, err, "make test runs every test")
}

func TestSelectsWhatNeedsATag(t *testing.T) {
	dir := writePackage(t, "plain_test.go", "package a\nfunc TestPlain(t *testing.T) { kit.Large(t) }")
	for tag, test := range map[string]string{"root": "TestAsRoot", "long": "TestForHours"} {
		source := "//go:build " + tag + "\n\npackage a\nfunc helper() {}\nfunc " + test + "(t *testing.T) {}"
		require.NoError(t, os.WriteFile(filepath.Join(dir, tag+"_test.go"), []byte(source), 0o600))
	}
	got, err := taggedTests(dir, []string{"root"})
	require.NoError(t, err)
	require.Equal(t, []string{"TestAsRoot"}, got)
}

// All packages share one -run flag.
func TestRejectsNamesakeThatWouldRunAgain(t *testing.T) {
	a := writePackage(t, "a_test.go", "package a\nfunc TestChaos(t *testing.T) { kit.Large(t) }")
	b := writePackage(t, "b_test.go", `package b
		func TestChaos(t *testing.T) {}
		func TestLarge(t *testing.T) { kit.Large(t) }`)
	_, err := arguments([]string{a, b}, sizedTests)
	require.ErrorContains(t, err, b+": TestChaos would run again")
}

func TestRejectsMainThatDependsOnShort(t *testing.T) {
	dir := writePackage(t, "a_test.go", "package a\nfunc TestMain(m *testing.M) { isShort = testing.Short() }")
	_, err := sizedTests(dir)
	require.ErrorContains(t, err, "TestMain depends on -short")
}

// The tests that call such a helper would silently never run at full size.
func TestRejectsSharedHelperThatDependsOnShort(t *testing.T) {
	dir := writePackage(t, "a.go", "package a\nfunc Contract(t *testing.T) { kit.Large(t) }")
	_, err := sizedTests(dir)
	require.ErrorContains(t, err, "Contract depends on -short")
}
