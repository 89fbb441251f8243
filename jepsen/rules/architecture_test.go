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
	"testing"
)

const module = "github.com/lockd-io/lockd"

// A layer is a directory of the module, with all beneath it that is not a layer
// itself. It imports layers of lower levels only, and of other modules only those that
// it names. Inside a layer a package and its ancestors may import each other; siblings
// may not.
type layer struct {
	level  int
	path   string
	others []string // import paths, each with all beneath it
}

// topLevel is that of the tests of everything beneath: nobody imports it.
const topLevel = 60

var layers = []layer{
	// Its intruders speak gRPC without the manners of the clients.
	{60, "jepsen/systemtest", []string{"golang.org/x/sys/unix", "go.etcd.io/etcd/api/v3", "google.golang.org/grpc"}},
	{60, "jepsen", nil},
	{60, "jepsen/faults", nil},
	{60, "jepsen/harness/speed", []string{"go.etcd.io/etcd/client/v3"}},
	{43, "jepsen/harness/load", nil},
	{44, "jepsen/harness", []string{"go.etcd.io/etcd/client/v3", "go.uber.org/zap"}},
	{60, "examples", nil},
	{60, "tools", nil},

	// The program, and within it the commands, which do not know each other, over what they have in common.
	{50, "cmd/lockd", []string{"github.com/redis/go-redis/v9/logging", "github.com/spf13/cobra", "github.com/spf13/pflag", "go.yaml.in/yaml/v3"}},
	{45, "jepsen/harness/benchcmd", []string{"github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/doctor", []string{"github.com/spf13/cobra"}},
	{45, "jepsen/harness/jepsencmd", []string{"github.com/spf13/cobra", "github.com/spf13/pflag"}},
	{45, "cmd/lockd/internal/operate", []string{"github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/run", []string{"github.com/spf13/cobra", "golang.org/x/sys/unix"}},
	{45, "cmd/lockd/internal/serve", []string{"github.com/prometheus/client_golang", "github.com/spf13/cobra", "github.com/spf13/pflag"}},
	{45, "cmd/lockd/internal/top", []string{"github.com/gdamore/tcell/v2", "github.com/rivo/uniseg", "github.com/spf13/cobra"}},
	{45, "cmd/lockd/internal/watch", []string{"github.com/spf13/cobra"}},
	{44, "cmd/lockd/internal/nodes", nil},
	{43, "internal/cli", []string{"github.com/spf13/cobra", "github.com/spf13/pflag", "golang.org/x/term"}},
	{42, "cmd/lockd/internal/child", []string{"golang.org/x/sys/unix"}},

	// What judges lock services is for lockd jepsen, too; what injects faults into them is above it.
	{50, "jepsen/rig", []string{"golang.org/x/sys/unix"}},
	{50, "jepsen/systemtest/console", []string{"golang.org/x/sys/unix"}},
	// Both who plants faults under tests and who plants them under the suite.
	{55, "jepsen/frozen", nil},
	{50, "jepsen/faults/overlay", nil},
	{30, "jepsen/verdict", []string{"github.com/anishathalye/porcupine"}},
	{20, "jepsen/model", nil},
	{20, "jepsen/report", nil},
	{20, "jepsen/workload", nil},
	{10, "jepsen/history", []string{"golang.org/x/sys/unix"}},

	// A node, and within it what it is made of. Parts of the same level do not import each
	// other: the node connects them.
	{40, "cluster", []string{"github.com/hashicorp/raft"}},
	{38, "cluster/internal/membership", []string{"github.com/hashicorp/raft"}},
	{38, "cluster/internal/replication", nil},
	{38, "cluster/internal/links", nil},
	{38, "cluster/internal/disk", nil},
	{35, "cluster/internal/membership/bootstrap", nil},
	{35, "cluster/internal/replication/forward", nil},
	{35, "cluster/internal/membership/gossip", []string{"github.com/hashicorp/memberlist"}},
	{36, "cluster/internal/replication/leader", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/replication/machine", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/links/rafttransport", []string{"github.com/hashicorp/raft"}},
	{35, "cluster/internal/disk/storage", []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb/v2", "go.etcd.io/bbolt"}},
	{34, "cluster/internal/links/peers", nil},
	{33, "cluster/internal/membership/planner", nil},
	{33, "cluster/internal/disk/datadir", []string{"golang.org/x/sys/unix"}},
	{32, "cluster/internal/disk/failure", nil},
	{32, "cluster/internal/links/hashilog", []string{"github.com/hashicorp/go-hclog", "github.com/hashicorp/raft"}},
	{31, "cluster/internal/membership/member", []string{"github.com/hashicorp/raft"}},
	{31, "cluster/internal/clustertest", nil},
	{31, "cluster/backup", nil},
	{31, "cluster/raftlog", []string{"github.com/hashicorp/raft", "golang.org/x/sys/unix"}},
	{40, "lockapi/local", []string{"golang.org/x/sys/unix"}},
	{40, "lockapi/mem", nil},
	{40, "lockapi/redis/mirror", []string{"github.com/redis/go-redis/v9"}},
	{40, "lockapi/redis", []string{"github.com/redis/go-redis/v9"}},
	{40, "lockapi/etcd", []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/client/v3", "go.uber.org/zap", "google.golang.org/grpc"}},
	// For backends that have the machine in their process.
	{12, "lockapi/backend/feed", nil},
	{15, "lockapi/internal/delivery", nil},
	{15, "lockapi/internal/machine", nil},
	{0, "lockapi/internal/tlsfile", nil},
	// Whoever does not use Prometheus does not get it with the manager.
	{30, "lockapi/manager/prometheus", []string{"github.com/prometheus/client_golang"}},
	{20, "lockapi/manager", nil},
	{40, "lockapi/remote", []string{"google.golang.org/grpc", "google.golang.org/protobuf"}},

	{30, "transport", []string{"google.golang.org/grpc", "google.golang.org/protobuf", "golang.org/x/sys/unix"}},
	{30, "transport/etcd", []string{"go.etcd.io/etcd/api/v3", "go.etcd.io/etcd/server/v3/etcdserver/api", "github.com/grpc-ecosystem/grpc-gateway/v2", "google.golang.org/grpc", "google.golang.org/protobuf"}},
	// The keys of Redis, and what scripts do with them. Only the main function of a program knows a worker, which has the interpreter: TestInterpreter.
	{29, "transport/resp/script", []string{"golang.org/x/sys/unix"}},
	{28, "transport/resp/script/frame", nil},
	{45, "transport/resp/script/worker", []string{"golang.org/x/sys/unix"}},
	{44, "transport/resp/script/interpreter", []string{"github.com/yuin/gopher-lua"}},
	{46, "transport/resp/script/scripttest", nil},
	{27, "transport/resp/data", nil},
	{28, "transport/resp/data/datatest", []string{"github.com/redis/go-redis/v9"}},
	// A node as all protocols see it.
	{25, "transport/service", nil},
	// What a node finds out about how its locks are used.
	{24, "transport/advice", nil},
	{25, "transport/findings", nil},
	{22, "transport/access", []string{"go.yaml.in/yaml/v3", "google.golang.org/grpc"}},
	{23, "transport/access/accesstest", nil},
	// What clients use of a node.
	{21, "transport/usage", nil},
	{10, "transport/reload", nil},
	// What keeps a panic from spreading to other connections.
	{10, "transport/contain", nil},
	{11, "transport/contain/calls", []string{"google.golang.org/grpc"}},
	// Clients have certificates, too.
	{12, "transport/certs", nil},
	{20, "lockapi/backend/backendtest", []string{"github.com/cockroachdb/datadriven"}},
	// For applications, over the API of lockapi.
	{20, "lockapi/election", nil},
	{20, "lockapi/fence", []string{"golang.org/x/sys/unix"}},
	// What the client of gRPC and its server both need lies beneath them.
	{20, "transport/wire", []string{"google.golang.org/grpc", "google.golang.org/protobuf"}},

	{10, "transport/web/jsondoc", nil},
	{10, "lockapi", nil},

	{9, "internal/session", nil},
	{10, "transport/agent", nil},
	{8, "lockapi/backend", nil},
	{0, "internal/clock", []string{"golang.org/x/sys/unix"}},
	{0, "internal/durable", nil},

	// For tests alone.
	{5, "jepsen/systemtest/logtest", nil},
	{45, "jepsen/systemtest/sessiontest", nil},
	{5, "jepsen/systemtest/leaktest", []string{"go.uber.org/goleak"}},
	{5, "fsm/story", []string{"github.com/cockroachdb/datadriven"}},
	// For those who run a cluster.
	{5, "lockapi/admin", nil},
	// Whoever is given a logger.
	{2, "internal/logqueue", nil},
	{9, "internal/pending", nil},
	{0, "internal/wait", nil},
	{2, "fsm", []string{"github.com/google/btree"}},
	{1, "fsm/keyspace", []string{"github.com/google/btree"}},
	{0, "fsm/quota", []string{"github.com/google/btree"}},
}

// clusterOnly may be imported by cluster alone, tests included.
var clusterOnly = []string{"github.com/hashicorp/raft", "github.com/hashicorp/raft-boltdb", "github.com/hashicorp/raft-wal",
	"github.com/hashicorp/memberlist", "github.com/boltdb/bolt", "go.etcd.io/bbolt"}

// TestImports checks every import against the table. Tests may use any backend,
// but nobody else's Raft.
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

// refusal says why from must not import p, or nothing.
func refusal(from *layer, f *source, p string) string {
	if !under(from.path, []string{"cluster"}) && under(p, clusterOnly) {
		return "only cluster may"
	}
	if dir, ours := strings.CutPrefix(p, module+"/"); ours {
		return refusalOfOurs(from, f, dir)
	}
	first, _, _ := strings.Cut(p, "/")
	if f.test || !strings.Contains(first, ".") || under(p, from.others) {
		return ""
	}
	return "not among what " + from.path + " may import of others"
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
		return "nobody imports the top level"
	case f.test:
		return ""
	}
	return from.path + " is at level " + strconv.Itoa(from.level) + ", " + to.path + " at level " + strconv.Itoa(to.level)
}

// TestInterpreter: no node parses or executes scripts. Only a worker process has an interpreter, and only the main function of a program becomes one. The table cannot say that.
func TestInterpreter(t *testing.T) {
	const scripts = module + "/transport/resp/script/"
	mayImport := map[string]func(f *source) bool{
		"github.com/yuin/gopher-lua": func(f *source) bool { return f.dir == "transport/resp/script/interpreter" },
		scripts + "interpreter":      func(f *source) bool { return f.dir == "transport/resp/script/worker" },
		scripts + "worker":           func(f *source) bool { return f.ast.Name.Name == "main" || f.dir == "transport/resp/script/scripttest" },
		scripts + "scripttest":       func(*source) bool { return false },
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

// TestTableOfLayers sees that the table has no layer twice.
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

// under tells whether p is one of the roots or beneath one.
func under(p string, roots []string) bool {
	return slices.ContainsFunc(roots, func(root string) bool {
		return p == root || strings.HasPrefix(p, root+"/")
	})
}

// A source is one parsed Go file of the module.
type source struct {
	path      string // from the module's root, with slashes
	dir       string
	test      bool
	generated bool
	lines     int
	fset      *token.FileSet
	ast       *ast.File
}

// at names a place in the file for a message.
func (f *source) at(n ast.Node) string { return f.fset.Position(n.Pos()).String() }

// sources parses every Go file of the module, whatever its build tags.
func sources(t *testing.T) []*source {
	t.Helper()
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
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// skipDir leaves out what is not of this module.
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

// TestRefusals: the rule itself can refuse.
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
		{file: "cmd/lockd", imports: module + "/jepsen", test: true, refused: true},
		{file: "jepsen", imports: module + "/cluster"},
	} {
		why := refusal(layerOf(c.file), &source{dir: c.file, test: c.test}, c.imports)
		if (why != "") != c.refused {
			t.Errorf("%s imports %s (test: %v): refusal %q", c.file, c.imports, c.test, why)
		}
	}
}
