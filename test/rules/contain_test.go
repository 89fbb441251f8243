package rules

import (
	"go/ast"
	"testing"
)

// uncontained lists the functions under transport that start a goroutine without containing its
// panics, and why that is safe. All other goroutines must defer a call to Contain.
var uncontained = map[string]string{
	"transport.NewPort":                                   "it accepts connections, and each has its own goroutine",
	"transport/serving/access.OpenAudit":                  "it writes the audit log of the node",
	"transport/internal/gate.Task.Leave":                  "it only pauses a slot, and reads no input",
	"transport/etcd.newGateway":                           "each call is contained: see package calls",
	"transport/etcd.server.Close":                         "the node is shutting down",
	"transport/etcd.feed.add":                             "it contains each step",
	"transport/etcd.renewals.flush":                       "the request is contained",
	"internal/reload.Open":                                "it reads files of the node",
	"transport/serving/agent.Agent.startKeyed":            "it runs the agent's shared session, not a connection's code",
	"transport/resp.server.Shutdown":                      "the node is shutting down",
	"transport/resp.server.Serve":                         "it contains the reading, and has to clean up after it",
	"transport/resp.server.announceLeaders":               "it only notifies connections of the leader",
	"transport/resp.follower.retain":                      "it contains each step",
	"transport/resp/internal/script.launch":               "it waits for a process to exit",
	"transport/resp/internal/script.Runner.worker":        "it starts a process: what scripts send is contained",
	"transport/resp/internal/script.Runner.fill":          "it ends a process",
	"transport/resp/internal/script.Runner.remove":        "it ends a process",
	"transport/resp/internal/script.Runner.prepare":       "it starts a process",
	"transport/resp/internal/script.Runner.awaitReady":    "the worker has run no script yet",
	"transport/resp/internal/script/scripttest.Serve":     "for tests",
	"transport/resp/worker.enterSandbox":                  "it runs in a worker process, outside the node",
	"transport/rpc.Server.watchLeader":                    "it only notifies connections of the leader",
	"transport/serving/service.Service.submitBlocking":    "for backends without a node",
	"transport/serving/service.Service.subscribeBlocking": "for backends without a node",
}

// TestGoroutinesContainPanics finds protocol goroutines in which one connection's panic would crash
// the process.
func TestGoroutinesContainPanics(t *testing.T) {
	t.Chdir(treeRoot)
	contains := map[string]bool{} // functions that defer Contain, by directory and bare name
	var all []*source
	for _, f := range sources(t) {
		if f.test || f.generated || !under(f.dir, servingFolders) || f.dir == "transport/serving/mirror" {
			continue
		}
		all = append(all, f)
		for _, d := range f.ast.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil && defersContain(fn.Body) {
				contains[f.dir+"."+fn.Name.Name] = true
			}
		}
	}
	needed := map[string]bool{}
	for _, f := range all {
		for _, d := range f.ast.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok || fn.Body == nil {
				continue
			}
			name := f.dir + "." + functionName(fn)
			ast.Inspect(fn.Body, func(n ast.Node) bool {
				started := startedBy(n)
				if started == nil {
					return true
				}
				literal, isLiteral := started.(*ast.FuncLit)
				selected, isMethod := started.(*ast.SelectorExpr)
				switch {
				case isLiteral && defersContain(literal.Body), isMethod && contains[f.dir+"."+selected.Sel.Name]:
				case uncontained[name] == "":
					t.Errorf("%s: %s starts a goroutine that does not begin with a deferred Contain (package contain)", f.at(n), name)
				default:
					needed[name] = true
				}
				return true
			})
		}
	}
	for name := range uncontained {
		if !needed[name] {
			t.Errorf("%s no longer starts such a goroutine: take it off the list", name)
		}
	}
}

// startedBy returns the function that n starts in a goroutine, or nil.
func startedBy(n ast.Node) ast.Expr {
	switch n := n.(type) {
	case *ast.GoStmt:
		return n.Call.Fun
	case *ast.CallExpr:
		if to, ok := n.Fun.(*ast.SelectorExpr); ok && to.Sel.Name == "Go" && len(n.Args) == 1 {
			return n.Args[0]
		}
	}
	return nil
}

// defersContain reports whether a function itself defers a call of contain.Panics.
func defersContain(body *ast.BlockStmt) bool {
	for _, statement := range body.List {
		if d, ok := statement.(*ast.DeferStmt); ok {
			if to, ok := d.Call.Fun.(*ast.SelectorExpr); ok && to.Sel.Name == "Contain" {
				return true
			}
		}
	}
	return false
}

// servingFolders contain the code that handles clients' connections. The mirror handles none.
var servingFolders = []string{"transport", "internal/reload", "lockapi/plumbing/wire", "lockapi/certs"}
