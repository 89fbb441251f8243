// Package golden pins what two builds must agree on to the files in fsm/testdata/golden. Their hash
// is part of api.FormatVersion, so builds with different files refuse each other.
package golden

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// Check compares what print writes with the named golden file, or with -rewrite updates the file.
// The output must omit the format version and checksums that cover it, which depend on the file.
func Check(t *testing.T, name string, print func(w io.Writer)) {
	t.Helper()
	root, err := os.Getwd()
	require.NoError(t, err)
	for ; root != filepath.Dir(root); root = filepath.Dir(root) {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
	}
	defer func() {
		if t.Failed() {
			t.Log("after a deliberate change, run this test with -rewrite, then: go test ./fsm -run Golden -rewrite")
		}
	}()
	path := filepath.Join(root, "fsm/testdata/golden", name+".txt")
	datadriven.RunTest(t, path, func(*testing.T, *datadriven.TestData) string {
		var b strings.Builder
		print(&b)
		return b.String()
	})
}

// Fields prints the JSON fields of each value's type. A sample would miss a new optional field.
func Fields(w io.Writer, values ...any) {
	for _, v := range values {
		fmt.Fprintln(w, shape(reflect.TypeOf(v)))
	}
}

func shape(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return t.Kind().String() + " " + shape(t.Elem())
	case reflect.Struct:
		var fields []string
		for i := range t.NumField() {
			f := t.Field(i)
			name := f.Tag.Get("json")
			if name == "-" || !f.Anonymous && !f.IsExported() {
				continue
			}
			if name == "" && !f.Anonymous {
				name = f.Name
			}
			fields = append(fields, strings.TrimSpace(name+" "+shape(f.Type)))
		}
		return "{" + strings.Join(fields, "; ") + "}"
	default:
		return t.Kind().String()
	}
}
