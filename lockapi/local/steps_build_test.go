//go:build linux

package local_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// stepped are the files that write what processes share.
var stepped = []string{"commit.go", "compact.go", "control.go", "log.go", "open.go", "order.go", "replica.go",
	"reset.go", "slots.go", "tail.go"}

// stepCode is added to the package: each statement in the stepped files calls it before.
const stepCode = `package local

import ("os"; "strconv"; "strings"; "sync/atomic"; "syscall")

var stepAt, stepHits, stepSignal = func() (at, hits int, signal syscall.Signal) {
	f := append(strings.Fields(os.Getenv("LOCAL_TEST_STEP")), "-1", "0", "0")
	at, _ = strconv.Atoi(f[0])
	hits, _ = strconv.Atoi(f[1])
	n, _ := strconv.Atoi(f[2])
	return at, hits, syscall.Signal(n)
}()

var stepFull = os.Getenv("LOCAL_TEST_FULL") != ""

var stepCount atomic.Int64

func step(n int) {
	if n == stepAt && stepCount.Add(1) == int64(stepHits) {
		_ = syscall.Kill(os.Getpid(), stepSignal)
		for stepSignal == syscall.SIGKILL {
		}
	}
}
`

// smaller are changes of the code: logs are small, and a process can be made to wait until they are
// full.
var smaller = map[string]string{
	"logSize = 8 << 20": "logSize = 256 << 10",
	"before >= half ||": "stepFull || before >= half ||",
}

// buildSteps builds this test with a call of step before each statement of the named files. It
// returns where each call is.
func buildSteps(t *testing.T, tags string, names []string) (binary string, steps []string) {
	t.Helper()
	dir := t.TempDir()
	here, err := os.Getwd()
	require.NoError(t, err)
	replace, found := make(map[string]string), 0
	add := func(name string, text []byte) {
		replace[filepath.Join(here, name)] = filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	add("step.go", []byte(stepCode))
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, name, text, 0)
		require.NoError(t, err)
		var at []token.Position
		ast.Inspect(file, func(n ast.Node) bool {
			var list []ast.Stmt
			switch n := n.(type) {
			case *ast.BlockStmt:
				list = n.List
			case *ast.CaseClause:
				list = n.Body
			case *ast.CommClause:
				list = n.Body
			}
			for _, s := range list {
				switch s.(type) {
				case *ast.CaseClause, *ast.CommClause:
				default:
					at = append(at, files.Position(s.Pos()))
				}
			}
			return true
		})
		slices.SortFunc(at, func(a, b token.Position) int { return a.Offset - b.Offset })
		var out bytes.Buffer
		last := 0
		for _, p := range at {
			fmt.Fprintf(&out, "%sstep(%d); ", text[last:p.Offset], len(steps))
			last = p.Offset
			steps = append(steps, fmt.Sprintf("%s:%d", name, p.Line))
		}
		out.Write(text[last:])
		changed := out.String()
		for old, text := range smaller {
			if strings.Contains(changed, old) {
				changed = strings.Replace(changed, old, text, 1)
				found++
			}
		}
		add(name, []byte(changed))
	}
	if found != len(smaller) {
		t.Fatalf("%d of %d changes are possible", found, len(smaller))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	config := filepath.Join(dir, "overlay.json")
	require.NoError(t, os.WriteFile(config, overlay, 0o600))
	binary = filepath.Join(dir, "steps.test")
	if out, err := exec.Command("go", "test", "-c", "-race=false", "-vet=off", "-ldflags=-s -w",
		"-tags="+tags, "-overlay", config, "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, out)
	}
	return binary, steps
}
