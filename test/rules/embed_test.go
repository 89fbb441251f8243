package rules

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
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
	"golang.org/x/net", // for dns
	"golang.org/x/sys",
}

// inFleet lists the further modules of a program with a fleet, or with a node that serves clients.
var inFleet = []string{
	"github.com/coder/websocket",
	"github.com/munnerz/goautoneg",
	"github.com/prometheus/client_model",
	"github.com/prometheus/common",
	"go.yaml.in/yaml/v3",
	"golang.org/x/text",
	"google.golang.org/genproto/googleapis/rpc",
	"google.golang.org/grpc",
	"google.golang.org/protobuf",
}

// packagesPage tells users what importing lockd does to their go.mod.
const packagesPage = "docs/reference/go-packages.md"

// The README's sample of a fleet compiles.
func TestReadme(t *testing.T) {
	t.Chdir(treeRoot)
	kit.Large(t)
	const program = `package sample
import ("context"; "github.com/lockd-io/lockd/cluster/fleet"; "github.com/lockd-io/lockd/lockapi")
func sample(ctx context.Context, key []byte, bill func(context.Context, lockapi.Token) error) error {
%s}`
	sample := markdown.Read(t, "README.md").Section("Embed it").Sample("go")
	dir := writeFiles(t, map[string]string{"sample.go": fmt.Sprintf(program, sample)})
	run(t, ".", "list", "-export", filepath.Join(dir, "sample.go"))
}

// Each line of Go in these pages and sections is in a program that a test runs.
func TestEmbeddingSnippets(t *testing.T) {
	t.Chdir(treeRoot)
	for page, paths := range map[string][]string{
		"docs/guide/embedding.md": {"examples/fleet/main.go", "examples/farm/main.go", "examples/farm/farm_test.go"},

		"docs/reference/embedded-nodes.md":           {"examples/embed/main.go", "test/external/linked/hclog/hclog_test.go"},
		"docs/guide/go.md#Fence a row in PostgreSQL": {"test/external/linked/postgresql/guide_test.go"},
	} {
		var source []byte
		for _, path := range paths {
			program, err := os.ReadFile(path)
			require.NoError(t, err)
			source = append(source, program...)
		}
		words := func(code string) string { return strings.Join(strings.Fields(code), " ") }
		file, heading, _ := strings.Cut(page, "#")
		document := markdown.Read(t, file)
		if heading != "" {
			document = document.Section(heading)
		}
		snippets := document.Samples("go")
		for line := range strings.Lines(strings.Join(snippets, "")) {
			if !strings.Contains(words(string(source)), words(line)) {
				t.Errorf("%s does not have this line of %s: %s", paths, page, line)
			}
		}
	}
}

// An example in a module of its own requires exactly the modules that are listed above.
func TestEmbedding(t *testing.T) {
	t.Chdir(treeRoot)
	kit.Large(t)
	checkMinimumVersions(t, markdown.Read(t, packagesPage))
	for example, listed := range map[string][]string{
		"cluster/example_test.go": embedded,
		"examples/embed/main.go":  slices.Concat(embedded, inFleet),
		"examples/fleet/main.go":  slices.Concat(embedded, inFleet),
	} {
		source, err := os.ReadFile(example)
		require.NoError(t, err)
		dir := newModule(t, string(source))
		run(t, dir, "list", "-deps") // fails unless go.mod has every module that is linked
		got := slices.Sorted(slices.Values(required(t, dir)))
		want := slices.Sorted(slices.Values(append([]string{module}, listed...)))
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the requirements of %s (-want +got):\n%s", example, diff)
		}
	}
}

// checkMinimumVersions compares the versions on a page with go.mod.
func checkMinimumVersions(t *testing.T, page markdown.Document) {
	t.Helper()
	mod, err := os.ReadFile("go.mod")
	require.NoError(t, err)
	for line := range strings.Lines(page.Section("Minimum versions").Sample("")) {
		require.Regexp(t, `\t`+regexp.QuoteMeta(strings.TrimSpace(line))+`\s`, string(mod), "update "+packagesPage)
	}
	language := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(string(mod))
	require.Contains(t, page.Text(), "needs Go "+language[1], "update "+packagesPage)
}

// A program links only the protocols that it imports.
func TestProtocolsAreOptional(t *testing.T) {
	t.Chdir(treeRoot)
	redis := []string{module + "/transport/resp", "github.com/redis"}
	etcd := []string{module + "/transport/etcd", "go.etcd.io/etcd", "github.com/grpc-ecosystem"}
	always := []string{module + "/cmd", "github.com/spf13", "github.com/yuin/gopher-lua"}
	for dir, unwanted := range map[string][]string{
		"cluster":          slices.Concat(always, redis, etcd, []string{"google.golang.org", "github.com/prometheus"}),
		"cluster/fleet":    slices.Concat(always, redis, etcd),
		"cluster/server":   slices.Concat(always, redis, etcd),
		"transport/resp":   slices.Concat(always, etcd),
		"transport/mirror": slices.Concat(always, etcd, []string{module + "/transport/resp"}),
		"transport/etcd":   slices.Concat(always, redis),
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

// lockd links none of the checkers, harnesses and test helpers.
func TestLaboratoryIsNotInTheProduct(t *testing.T) {
	t.Chdir(treeRoot)
	laboratory := []string{module + "/jepsen", module + "/test", "github.com/stretchr/testify",
		"github.com/anishathalye/porcupine"}
	for _, linked := range dependencies(t, "cmd/lockd") {
		if under(linked, laboratory) {
			t.Errorf("lockd links %s, which belongs in lockd-jepsen or in tests", linked)
		}
	}
}

// lockd-jepsen is a program for users, so its workloads return errors instead of failing a test.
func TestJepsenLinksNoTestFramework(t *testing.T) {
	t.Chdir(treeRoot)
	for _, linked := range dependencies(t, "cmd/lockd-jepsen") {
		if under(linked, []string{"testing", "github.com/stretchr/testify"}) {
			t.Errorf("lockd-jepsen links %s", linked)
		}
	}
}

// droppedPackage is missing from go-metrics 0.7.0.
const droppedPackage = "github.com/hashicorp/go-metrics/compat"

// go-packages.md pins go-metrics to the version that lockd is tested with, and only as
// long as a dependency imports the package that later versions lack.
func TestReplaceIsNeeded(t *testing.T) {
	t.Chdir(treeRoot)
	want := run(t, ".", "list", "-deps", `-f={{if eq .ImportPath "`+droppedPackage+
		`"}}{{.Module.Path}}={{.Module.Path}}@{{.Module.Version}}{{end}}`, "./cluster")
	want = strings.TrimSpace(want)
	if want == "" {
		t.Fatalf("nothing imports %s: remove the replace directive from go-packages.md, and this test",
			droppedPackage)
	}
	if documented := documentedReplace(t); documented != want {
		t.Errorf("go-packages.md replaces %s, want %s", documented, want)
	}
}

// documentedReplace returns the replace directive in go-packages.md, as go mod edit takes it.
func documentedReplace(t *testing.T) string {
	t.Helper()
	directive := markdown.Read(t, packagesPage).Section("If the build fails in go-metrics").Sample("")
	m := regexp.MustCompile(`(?m)^replace (\S+) => (\S+) (\S+)$`).FindStringSubmatch(directive)
	if m == nil {
		t.Fatal("go-packages.md has no replace directive")
	}
	return m[1] + "=" + m[2] + "@" + m[3]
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
		"go.mod": "module example.com/program\n\ngo 1.27.0\n\nrequire " + module + " v0.0.0\n\nreplace " +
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
