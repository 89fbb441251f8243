package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

const sample = `package p

const limit = 2 + 3

func Clamp(n int) (int, error) {
	//fault:forced false
	if n > limit {
		//fault:zero return
		return limit, nil
	}
	return n, nil
}

func Count(n int) (count int) {
	for i := 0; i != n; i++ {
		//fault:doubled twice
		//fault:skipped skip
		count++
	}
	return count
}

func Untested(s string, n int) (string, int) { return s + s, n * n }

func Wrap(n int) int {
	if n > 3 || n < 0 {
		return n % 4
	}
	return n
}
`

const sampleTests = `package p

import "testing"

//fault:forced
//fault:zero
//fault:skipped
func TestClamp(t *testing.T) {
	if n, _ := Clamp(9); n != 5 {
		t.Fail()
	}
}

//fault:doubled
//fault:skipped
func TestCount(t *testing.T) {
	if Count(3) != 3 || Wrap(3) != 3 {
		t.Fail()
	}
}

//fault:zero
func TestRed(t *testing.T) { Untested("", 0); t.Fail() }
`

// sampleRunner returns a runner for a module with the sample package, and what it prints.
func sampleRunner(t *testing.T) (*runner, *strings.Builder) {
	t.Helper()
	root, out := t.TempDir(), new(strings.Builder)
	require.NoError(t, os.Mkdir(filepath.Join(root, "p"), 0o700))
	files := map[string]string{"go.mod": "module m\ngo 1.27\n", "p/p.go": sample, "p/p_test.go": sampleTests}
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o600))
	}
	r := &runner{out: out, only: *regexp.MustCompile(""), parallel: 1}
	require.NoError(t, r.open(root))
	t.Cleanup(r.close)
	return r, out
}

func wantFailure(t *testing.T, err error, out string, patterns ...string) {
	t.Helper()
	if err == nil {
		t.Error("no error")
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("no match for %q in:\n%s", pattern, out)
		}
	}
}

// A test detects a fault only if it passes without the fault and fails with it.
func TestPlanted(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	r, out := sampleRunner(t)
	err := r.planted(t.Context())
	wantFailure(t, err, out.String(),
		"forced .* TestClamp: detected", "zero .* TestClamp: detected",
		"doubled .* TestCount: detected", "skipped .* TestCount: detected",
		"skipped .* TestClamp: NOT DETECTED: the test passes",
		"zero .* TestRed: NOT DETECTED: the test fails without")
}

// Failures and endless loops kill a mutant. Compiler errors and tests that always fail do not. A
// test runs only against the mutants that it reaches.
func TestScore(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	r, out := sampleRunner(t)
	mutants, err := parseReport([]byte(`{"files": [{"file_name": "testdata/p/p.go", "mutations": [
		{"type": "ARITHMETIC_BASE", "line": 3, "column": 17},
		{"type": "CONDITIONALS_BOUNDARY", "line": 7, "column": 7},
		{"type": "CONDITIONALS_NEGATION", "line": 7, "column": 7},
		{"type": "CONDITIONALS_BOUNDARY", "line": 26, "column": 7},
		{"type": "CONDITIONALS_BOUNDARY", "line": 26, "column": 16},
		{"type": "ARITHMETIC_BASE", "line": 27, "column": 12},
		{"type": "INCREMENT_DECREMENT", "line": 15, "column": 23},
		{"type": "ARITHMETIC_BASE", "line": 23, "column": 57},
		{"type": "ARITHMETIC_BASE", "line": 23, "column": 64}
	]}]}`), map[string][]byte{"testdata/p/p.go": []byte(sample)})
	require.NoError(t, err)
	err = r.score(t.Context(), "./p", mutants, &mutantOptions{
		run: r.only, skip: *regexp.MustCompile("^$"), slow: time.Minute,
		equivalent: equivalents{"p/p.go": {{"if n > limit {", ">=", "both branches return the limit"}}},
	})
	wantFailure(t, err, out.String(),
		"leaving out TestRed", "p/p.go:7:7: > to >= is equivalent: both", `p/p.go:23:64: \* to / survived 0 tests`,
		"26:7: > to >= survived 1 tests", "26:16: < to <= survived 0 tests", `27:12: % to \* survived 0 tests`,
		"42.9 % killed: 3 killed, 4 survived; not counted: 1 equivalent, 1 do not compile")
}

func TestChangedLines(t *testing.T) {
	got := changedLines("--- a.go\n+++ a.go\n@@ -1 +1 @@\n-x\n+y\n@@ -5,2 +4,0 @@\n@@ -9,0 +8,2 @@ func f() {\n")
	if want := map[string][]int{"a.go": {1, 8, 9}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
