package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/lockd-io/lockd"

// A layer is a directory tree of the module, excluding any nested layers. It may import only lower
// layers and the third-party packages that it lists. Within a layer, a package and its ancestors
// may import each other, but siblings must not.
type layer struct {
	level  int
	path   string
	others []string // third-party import path prefixes
}

// topLevel is the level of tests and tools, which no package may import.
const topLevel = 60

var layers = []layer{
	// Its hostile clients speak raw gRPC.
	{60, "test", []string{"golang.org/x/sys/unix", "go.etcd.io/etcd/api/v3", "google.golang.org/grpc"}},
	{60, "jepsen/suite", nil},
	{60, "jepsen/internal/clients", nil},
	{60, "tools/mutate", nil},
	{60, "tools/bench", []string{"go.etcd.io/etcd/client/v3", "go.etcd.io/etcd/api/v3", "google.golang.org/grpc"}},
	{43, "internal/harness/loadgen", nil},
	{44, "tools/bench/internal/harness", []string{"go.etcd.io/etcd/client/v3", "go.uber.org/zap"}},
	{60, "examples", nil},
	{60, "clients", nil},
	{60, "tools", nil},

	// The program, its mutually independent commands, and their shared code.
	{50, "cmd/lockd", []string{"github.com/redis/go-redis/v9/logging", "github.com/spf13/cobra",
		"github.com/spf13/pflag"}},
	{45, "cmd/lockd/internal/bench", []string{"github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/doctor", []string{"github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/jepsen", []string{"github.com/spf13/cobra", "github.com/spf13/pflag"}},
	{45, "cmd/lockd/internal/operate", []string{"github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/run", []string{"github.com/spf13/cobra", "golang.org/x/sys/unix"}},
	{45, "cmd/lockd/internal/serve", []string{"github.com/spf13/cobra",
		"github.com/spf13/pflag", "go.yaml.in/yaml/v3"}},
	{45, "cmd/lockd/internal/top",
		[]string{"github.com/gdamore/tcell/v2", "github.com/rivo/uniseg", "github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/watch", []string{"github.com/spf13/cobra"}},
	{44, "cmd/lockd/internal/nodes", nil},
	{43, "cmd/internal/cli", []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/term"}},
	{42, "cmd/lockd/internal/child", []string{"golang.org/x/sys/unix"}},

	// The checkers are part of lockd jepsen. The rig for lockd's own clusters is above it.
	{50, "jepsen/internal/testbed", []string{"golang.org/x/sys/unix"}},
	{50, "jepsen/internal/fleetbed", []string{"github.com/miekg/dns"}},
	{50, "internal/testing/console", []string{"golang.org/x/sys/unix"}},
	// Shared by the mutation tests and the jepsen suite.
	{55, "internal/testing/oldbuild", nil},
	{45, "internal/testing/servers", nil},
	{6, "internal/testing/launcher", nil},
	{45, "internal/testing/redistest", []string{"github.com/redis/go-redis/v9"}},
	{5, "internal/testing/installed", nil},
	{50, "internal/testing/overlay", nil},
	{41, "jepsen", nil},
	{35, "jepsen/internal/conformance", nil},
	{35, "jepsen/internal/blackbox", nil},
	{30, "jepsen/internal/checker", []string{"github.com/anishathalye/porcupine"}},
	{20, "jepsen/internal/model", nil},
	{20, "jepsen/internal/report", nil},
	{20, "jepsen/workload", nil},
	{10, "jepsen/history", []string{"golang.org/x/sys/unix"}},
	{20, "jepsen/internal/nemesis", nil},
	{10, "jepsen/internal/volume", []string{"golang.org/x/sys/unix"}},
	{10, "internal/harness/overlap", nil},
	{10, "internal/harness/statelog", nil},
	{10, "internal/testing/etcdclient", []string{"go.etcd.io/etcd/client/v3", "go.uber.org/zap"}},
	{10, "internal/harness/clientdriver", nil},
	{10, "internal/harness/netns", []string{"golang.org/x/sys/unix"}},

	// A node and its parts. Parts at the same level do not import each other: the node connects
	// them.
	{43, "cluster/fleet", nil},
	{42, "cluster/server", []string{"github.com/prometheus/client_golang"}},
	{40, "cluster", []string{"github.com/hashicorp/raft"}},
	{38, "cluster/internal/membership", []string{"github.com/hashicorp/raft"}},
	{38, "cluster/internal/replication", nil},
	{38, "cluster/internal/links", nil},
	{38, "cluster/internal/disk", nil},
	{35, "cluster/internal/membership/autopilot", nil},
	{35, "cluster/internal/membership/bootstrap", nil},
	{35, "cluster/internal/replication/forward", nil},
	{35, "cluster/internal/membership/gossip", []string{"github.com/hashicorp/memberlist"}},
	{36, "cluster/internal/replication/leader", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/replication/machine", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/links/rafttransport", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/disk/storage", []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2",
		"go.etcd.io/bbolt"}},
	{34, "cluster/internal/links/peers", nil},
	{34, "cluster/internal/links/probe", nil},
	{33, "cluster/internal/membership/placement", nil},
	{33, "cluster/internal/membership/planner", nil},
	{33, "cluster/internal/disk/datadir", []string{"golang.org/x/sys/unix"}},
	{32, "cluster/internal/disk/failure", nil},
	{32, "cluster/internal/links/hashilog", []string{"github.com/hashicorp/go-hclog", "github.com/hashicorp/raft"}},
	{31, "cluster/internal/membership/member", []string{"github.com/hashicorp/raft"}},
	{31, "cluster/internal/clustertest", nil},
	{31, "internal/backup", nil},
	{31, "cluster/internal/disk/raftlog", []string{"github.com/hashicorp/raft", "golang.org/x/sys/unix"}},
	{40, "lockapi/local", []string{"golang.org/x/sys/unix"}},
	{40, "lockapi/mem", nil},
	{41, "lockapi/locktest", nil},
	{40, "internal/serving/mirror", []string{"github.com/redis/go-redis/v9"}},
	{40, "lockapi/redis", []string{"github.com/redis/go-redis/v9"}},
	{40, "lockapi/etcd", []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3", "go.uber.org/zap",
		"google.golang.org/grpc"}},
	// For backends with an in-process state machine.
	{12, "internal/views/feed", nil},
	{12, "internal/views/history", nil},
	{12, "internal/views/query", nil},
	{11, "internal/schedule", []string{"github.com/netresearch/go-cron"}},
	{15, "lockapi/internal/delivery", nil},
	{16, "lockapi/internal/machine", nil},
	{0, "lockapi/internal/tlsfile", nil},
	{20, "lockapi/manager", nil},
	{40, "lockapi/remote", []string{"google.golang.org/grpc", "google.golang.org/protobuf"}},

	{30, "transport", []string{"google.golang.org/grpc", "google.golang.org/protobuf", "golang.org/x/sys/unix"}},
	{31, "transport/etcd", []string{"go.etcd.io/etcd/api/v3",
		"github.com/grpc-ecosystem/grpc-gateway/v2", "google.golang.org/grpc", "google.golang.org/protobuf"}},
	// The Redis keyspace and scripts. Only a main package may import the worker, which contains the
	// interpreter: see TestInterpreter.
	{29, "transport/resp/internal/script", []string{"golang.org/x/sys/unix"}},
	{28, "transport/resp/internal/script/frame", nil},
	{45, "transport/resp/worker", []string{"golang.org/x/sys/unix"}},
	{44, "transport/resp/internal/script/interpreter", []string{"github.com/yuin/gopher-lua"}},
	{46, "transport/resp/internal/script/scripttest", nil},
	{27, "transport/resp/internal/data", nil},
	{28, "transport/resp/internal/data/datatest", []string{"github.com/redis/go-redis/v9"}},
	// The view of a node that all protocols share.
	{13, "internal/serving", nil},
	{27, "internal/serving/host", []string{"google.golang.org/grpc"}},
	{25, "internal/serving/service", nil},
	// Analysis of how locks are used.
	{24, "internal/serving/advice", nil},
	{25, "internal/serving/diagnose", nil},
	{26, "internal/serving/overview", nil},
	{22, "internal/serving/access", []string{"go.yaml.in/yaml/v3", "google.golang.org/grpc"}},
	{23, "internal/testing/accesstest", nil},
	// Resource usage per client.
	{21, "internal/serving/usage", nil},
	{21, "internal/serving/clientcerts", nil},
	{10, "internal/reload", nil},
	{10, "internal/expiry", nil},
	// Keeps a panic from affecting other connections.
	{10, "internal/serving/contain", nil},
	{11, "internal/serving/contain/calls", []string{"google.golang.org/grpc"}},
	// Also used by clients.
	{12, "lockapi/certs", nil},
	{20, "lockapi/backend/backendtest", []string{"github.com/cockroachdb/datadriven"}},
	// For applications, on top of lockapi.
	{20, "lockapi/election", nil},
	{20, "lockapi/fence", []string{"golang.org/x/sys/unix"}},
	// Shared by the gRPC client and server.
	{20, "internal/wire", []string{"google.golang.org/grpc", "google.golang.org/protobuf"}},

	{10, "internal/views/display", nil},
	{10, "internal/views/jsondoc", nil},
	{10, "lockapi", nil},

	{9, "lockapi/job", nil},
	{9, "internal/session", nil},
	{10, "internal/serving/agent", nil},
	{8, "lockapi/backend", nil},
	{0, "internal/bootclock", []string{"golang.org/x/sys/unix"}},
	{0, "internal/durable", nil},
	{0, "internal/urlquery", nil},
	{0, "internal/harness/tcpproxy", nil},

	// Only for tests.
	{3, "internal/testing/assert", nil},
	{4, "internal/testing/require", nil},
	{5, "internal/testing/logtest", nil},
	{5, "internal/testing/testsize", nil},
	{5, "internal/testing/porttest", nil},
	{5, "internal/testing/pause", nil},
	{45, "internal/testing/sessiontest", nil},
	{46, "internal/testing/storetest", nil},
	{5, "internal/testing/leaktest", []string{"go.uber.org/goleak"}},
	{5, "internal/testing/story", []string{"github.com/cockroachdb/datadriven"}},
	// For cluster operators.
	{5, "lockapi/admin", nil},
	// For any package that takes a logger.
	{2, "internal/logging/logqueue", nil},
	{8, "internal/session/mailbox", nil},
	{9, "internal/session/pending", nil},
	{8, "internal/session/caller", nil},
	{3, "internal/logging/outage", nil},
	// Above lockapi: only the command and lockapi/remote read a configuration file.
	{39, "internal/clientconfig", nil},
	{0, "internal/wait", nil},
	{0, "internal/version", nil},
	{2, "fsm", nil},
	{1, "fsm/keyspace", nil},
	{1, "fsm/api", nil},
	{0, "fsm/internal/codec", nil},
	{0, "fsm/internal/quota", nil},
	{-1, "fsm/internal/ordered", []string{"github.com/google/btree"}},
}

// clusterOnly lists the modules that only cluster may import, even in tests.
var clusterOnly = []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb",
	"github.com/hashicorp/raft-wal",
	"github.com/hashicorp/memberlist", "github.com/boltdb/bolt", "go.etcd.io/bbolt"}

// TestImports checks every import against the table. Tests may use any backend, but only cluster's
// may use Raft.
func TestImports(t *testing.T) {
	for _, f := range sources(t) {
		from := layerOf(f.dir)
		if from == nil {
			t.Errorf("%s: package %s is in no layer: add it to the table of architecture_test.go", f.path, f.dir)
			continue
		}
		for _, spec := range f.ast.Imports {
			p, _ := strconv.Unquote(spec.Path.Value)
			if why := refusal(from, f, p); why != "" {
				t.Errorf("%s imports %s: %s", f.path, p, why)
			}
		}
	}
}

// refusal returns the reason that from must not import p, or "".
func refusal(from *layer, f *source, p string) string {
	if !under(from.path, []string{"cluster"}) && under(p, clusterOnly) {
		return "only cluster may import it"
	}
	if dir, ours := strings.CutPrefix(p, module+"/"); ours {
		return refusalOfOurs(from, f, dir)
	}
	first, _, _ := strings.Cut(p, "/")
	if f.test || !strings.Contains(first, ".") || under(p, from.others) {
		return ""
	}
	return "not an allowed dependency of " + from.path
}

func refusalOfOurs(from *layer, f *source, dir string) string {
	to := layerOf(dir)
	switch {
	case to == nil:
		return "it is in no layer"
	case to == from && f.test, to == from && related(f.dir, dir), to != from && to.level < from.level:
		return ""
	case to == from:
		return "siblings in " + from.path + " do not import each other"
	case to.level == topLevel:
		return "the top level must not be imported"
	case f.test:
		return ""
	}
	return from.path + " is at level " + strconv.Itoa(from.level) + ", " + to.path + " at level " + strconv.Itoa(to.level)
}

// TestInterpreter checks that no node parses or executes scripts. Only a worker process has an
// interpreter, and only a main package can start one. The table cannot express that.
func TestInterpreter(t *testing.T) {
	const scripts = module + "/transport/resp/internal/script/"
	mayImport := map[string]func(f *source) bool{
		"github.com/yuin/gopher-lua": func(f *source) bool { return f.dir == "transport/resp/internal/script/interpreter" },
		scripts + "interpreter":      func(f *source) bool { return f.dir == "transport/resp/worker" },
		module + "/transport/resp/worker": func(f *source) bool {
			return f.ast.Name.Name == "main" || f.dir == "transport/resp/internal/script/scripttest"
		},
		scripts + "scripttest": func(*source) bool { return false },
	}
	for _, f := range sources(t) {
		for _, spec := range f.ast.Imports {
			p, _ := strconv.Unquote(spec.Path.Value)
			for root, may := range mayImport {
				if under(p, []string{root}) && !f.test && !may(f) {
					t.Errorf("%s imports %s: scripts are untrusted code, which runs outside the node", f.path, p)
				}
			}
		}
	}
}

// TestTableOfLayers checks that no layer is listed twice.
func TestTableOfLayers(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range layers {
		if seen[r.path] {
			t.Errorf("%s is in the table twice", r.path)
		}
		seen[r.path] = true
	}
}

// layerOf finds the innermost layer that contains the directory.
func layerOf(dir string) *layer {
	var best *layer
	for i := range layers {
		r := &layers[i]
		if under(dir, []string{r.path}) && (best == nil || len(r.path) > len(best.path)) {
			best = r
		}
	}
	return best
}

func related(a, b string) bool { return under(a, []string{b}) || under(b, []string{a}) }

// under reports whether p is one of the roots or beneath one.
func under(p string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		return p == root || strings.HasPrefix(p, root+"/")
	})
}

// A source is one parsed Go file of the module.
type source struct {
	path      string // relative to the module root, with slashes
	dir       string
	test      bool
	generated bool
	lines     int
	fset      *token.FileSet
	ast       *ast.File
}

// at returns n's position, for messages.
func (f *source) at(n ast.Node) string { return f.fset.Position(n.Pos()).String() }

// sources returns every Go file of the module, whatever its build tags. All tests share the result.
func sources(t *testing.T) []*source {
	t.Helper()
	found, err := parseSources()
	if err != nil {
		t.Fatal(err)
	}
	return found
}

var parseSources = sync.OnceValues(func() ([]*source, error) {
	var found []*source
	fset := token.NewFileSet()
	err := filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skipDir(p, d.Name())
		}
		if !strings.HasSuffix(p, ".go") {
			return nil
		}
		text, err := os.ReadFile(p)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(fset, filepath.ToSlash(p), text, parser.ParseComments)
		if err != nil {
			return err
		}
		found = append(found, &source{
			path: filepath.ToSlash(p), dir: path.Dir(filepath.ToSlash(p)),
			test: strings.HasSuffix(p, "_test.go"), generated: ast.IsGenerated(file),
			lines: strings.Count(string(text), "\n"), fset: fset, ast: file,
		})
		return nil
	})
	return found, err
})

// skipDir skips directories that are not part of this module.
func skipDir(p, name string) error {
	if p == "." {
		return nil
	}
	if name == "testdata" || strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") {
		return filepath.SkipDir
	}
	if _, err := os.Stat(filepath.Join(p, "go.mod")); err == nil {
		return filepath.SkipDir
	}
	return nil
}

// TestRefusals checks the import rule itself.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		file, imports string
		test, refused bool
	}{
		{file: "lockapi", imports: module + "/fsm"},
		{file: "fsm", imports: module + "/lockapi", refused: true},
		{file: "fsm", imports: "github.com/spf13/cobra", refused: true},
		{file: "fsm", imports: "pgregory.net/rapid", test: true},
		{file: "lockapi", imports: module + "/lockapi/mem", refused: true},
		{file: "lockapi", imports: module + "/lockapi/mem", test: true},
		{file: "cluster", imports: module + "/lockapi/mem", refused: true},
		{file: "cluster", imports: "github.com/hashicorp/raft"},
		{file: "transport", imports: "github.com/hashicorp/raft", test: true, refused: true},
		{file: "transport/rpc", imports: module + "/transport"},
		{file: "transport/rpc", imports: module + "/transport/web", refused: true},
		{file: "cmd/lockd", imports: module + "/jepsen/suite", test: true, refused: true},
		{file: "jepsen", imports: module + "/cluster"},
	} {
		why := refusal(layerOf(c.file), &source{dir: c.file, test: c.test}, c.imports)
		if (why != "") != c.refused {
			t.Errorf("%s imports %s (test: %v): refusal %q", c.file, c.imports, c.test, why)
		}
	}
}
