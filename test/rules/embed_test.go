package rules

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/testsize"
)

// embedded lists the third-party modules that a program with an embedded node may link or require.
// Each addition costs every user.
var embedded = []string{
	"github.com/armon/go-metrics",
	"github.com/boltdb/bolt", // for raft-boltdb's migration from v1
	"github.com/fatih/color",
	"github.com/google/btree",
	"github.com/hashicorp/errwrap",
	"github.com/hashicorp/go-hclog",
	"github.com/hashicorp/go-immutable-radix",
	"github.com/hashicorp/go-metrics",
	"github.com/hashicorp/go-msgpack/v2",
	"github.com/hashicorp/go-multierror",
	"github.com/hashicorp/go-sockaddr",
	"github.com/hashicorp/golang-lru",
	"github.com/hashicorp/memberlist", // gossip; pulls in errwrap, multierror, sockaddr, dns and seed
	"github.com/hashicorp/raft",
	"github.com/hashicorp/raft-boltdb/v2",
	"github.com/mattn/go-colorable",
	"github.com/mattn/go-isatty",
	"github.com/miekg/dns",           // linked by memberlist, whose DNS lookups are unused
	"github.com/netresearch/go-cron", // parses the schedules of jobs
	"github.com/sean-/seed",
	"go.etcd.io/bbolt",
	"golang.org/x/mod",  // for dns's generators: required, not linked
	"golang.org/x/net",  // for dns
	"golang.org/x/sync", // for dns's tests: required, not linked
	"golang.org/x/sys",
	"golang.org/x/tools", // for dns's generators: required, not linked
}

// TestReadme compiles the programs in README.md and docs/guide/go.md, outside this tree.
func TestReadme(t *testing.T) {
	testsize.Large(t)
	for _, page := range []string{"README.md", "docs/guide/go.md"} {
		programs := programsOf(t, page)
		if len(programs) == 0 {
			t.Errorf("%s shows no program", page)
		}
		for _, program := range programs {
			run(t, ".", "list", "-export", filepath.Join(writeFiles(t, map[string]string{"main.go": program}), "main.go"))
		}
	}
}

// TestEmbedding checks that the program in docs/guide/embedding.md matches examples/embed, and what
// it depends on in a module of its own.
func TestEmbedding(t *testing.T) {
	testsize.Large(t)
	const page = "docs/guide/embedding.md"
	example, err := os.ReadFile("examples/embed/main.go")
	require.NoError(t, err)
	inFleet, err := os.ReadFile("examples/fleet/main.go")
	require.NoError(t, err)
	if programs := programsOf(t, page); !slices.Equal(programs, []string{string(inFleet), string(example)}) {
		t.Errorf("%s does not show the programs of examples/fleet and examples/embed, or shows others", page)
	}
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	if want := "\n    " + strings.Join(embedded, "\n    ") + "\n\n"; !strings.Contains(string(text), want) {
		t.Errorf("%s does not list what is linked:%s", page, want)
	}
	dir := newModule(t, string(example))
	linked := strings.Fields(run(t, dir, "list", "-deps", "-f={{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"))
	if !slices.Contains(linked, module) {
		t.Errorf("a program that embeds a node links only %v", linked)
	}
	for _, m := range slices.Compact(linked) {
		if m != module && !slices.Contains(embedded, m) {
			t.Errorf("a program that embeds a node links %s", m)
		}
	}
	for _, m := range required(t, dir) {
		if m != module && !slices.Contains(embedded, m) {
			t.Errorf("the go.mod of a program that embeds a node requires %s", m)
		}
	}
}

// A program links only the protocols that it imports.
func TestProtocolsAreOptional(t *testing.T) {
	redis := []string{module + "/transport/resp", "github.com/redis"}
	etcd := []string{module + "/transport/etcd", "go.etcd.io/etcd", "github.com/grpc-ecosystem"}
	always := []string{module + "/cmd", "github.com/spf13", "github.com/yuin/gopher-lua"}
	for dir, unwanted := range map[string][]string{
		"cluster":        slices.Concat(always, redis, etcd, []string{"google.golang.org", "github.com/prometheus"}),
		"cluster/fleet":  slices.Concat(always, redis, etcd),
		"cluster/server": slices.Concat(always, redis, etcd),
		"transport/resp": slices.Concat(always, etcd),
		"transport/etcd": slices.Concat(always, redis),
	} {
		for _, linked := range dependencies(t, dir) {
			if under(linked, unwanted) {
				t.Errorf("%s links %s", dir, linked)
			}
		}
	}
	if slices.Contains(required(t, "."), "go.etcd.io/etcd/server/v3") {
		t.Error("go.mod requires etcd's server, whose requirements every user would inherit")
	}
}

// lockd links none of the checkers, harnesses and test helpers, except what lockd bench needs.
func TestLaboratoryIsNotInTheProduct(t *testing.T) {
	laboratory := []string{module + "/jepsen", module + "/internal/harness", module + "/internal/testing",
		"github.com/anishathalye/porcupine"}
	forBench := []string{module + "/internal/harness/loadgen", module + "/internal/harness/overlap"}
	for _, linked := range dependencies(t, "cmd/lockd") {
		if under(linked, laboratory) && !under(linked, forBench) {
			t.Errorf("lockd links %s, which belongs in lockd-jepsen or in tests", linked)
		}
	}
}

// droppedPackage is missing from go-metrics 0.7.0.
const droppedPackage = "github.com/hashicorp/go-metrics/compat"

// docs/guide/embedding.md pins go-metrics to the version that lockd is tested with, and only as
// long as a dependency imports the package that later versions lack.
func TestReplaceIsNeeded(t *testing.T) {
	want := run(t, ".", "list", "-deps", `-f={{if eq .ImportPath "`+droppedPackage+
		`"}}{{.Module.Path}}={{.Module.Path}}@{{.Module.Version}}{{end}}`, "./cluster")
	want = strings.TrimSpace(want)
	if want == "" {
		t.Fatalf("nothing imports %s: remove the replace directive from docs/guide/embedding.md, and this test",
			droppedPackage)
	}
	if documented := documentedReplace(t); documented != want {
		t.Errorf("docs/guide/embedding.md replaces %s, want %s", documented, want)
	}
}

// documentedReplace returns the replace directive in docs/guide/embedding.md, as go mod edit takes
// it.
func documentedReplace(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("docs/guide/embedding.md")
	require.NoError(t, err)
	m := regexp.MustCompile(`(?m)^    replace (\S+) => (\S+) (\S+)$`).FindStringSubmatch(string(text))
	if m == nil {
		t.Fatal("docs/guide/embedding.md has no replace directive")
	}
	return m[1] + "=" + m[2] + "@" + m[3]
}

// programsOf lists the Go programs that a page shows.
func programsOf(t *testing.T, page string) []string {
	t.Helper()
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	var programs []string
	for i, part := range strings.Split(string(text), "```") {
		if program, isGo := strings.CutPrefix(part, "go\n"); isGo && i%2 == 1 {
			programs = append(programs, program)
		}
	}
	return programs
}

// newModule puts a program into a separate module that points to this tree. It needs no network,
// because the program's requirements are a subset of this module's.
func newModule(t *testing.T, program string) (dir string) {
	t.Helper()
	root, err := os.Getwd()
	require.NoError(t, err)
	sums, err := os.ReadFile("go.sum")
	require.NoError(t, err)
	dir = writeFiles(t, map[string]string{
		"main.go": program,
		"go.sum":  string(sums),
		"go.mod": "module example.com/program\n\ngo 1.26.0\n\nrequire " + module + " v0.0.0\n\nreplace " +
			module + " => " + root + "\n",
	})
	// tidy needs -e because it also wants the test dependencies of intermediate packages, which are
	// not cached. Any real omission fails the next go command.
	run(t, dir, "mod", "tidy", "-e")
	return dir
}

// writeFiles writes files to a new directory.
func writeFiles(t *testing.T, files map[string]string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

// required lists the module paths of the tidied go.mod.
func required(t *testing.T, dir string) []string {
	t.Helper()
	var mod struct{ Require []struct{ Path string } }
	require.NoError(t, json.Unmarshal([]byte(run(t, dir, "mod", "edit", "-json")), &mod))
	var paths []string
	for _, r := range mod.Require {
		paths = append(paths, r.Path)
	}
	return paths
}

func run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off", "GOPROXY=off", "GOSUMDB=off") // only the module cache
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}
