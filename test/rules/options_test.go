package rules

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// reviewedOptions lists the fields of every public Config and Options. Before you add one, find the
// cases in which another field, a backend or stored state overrides it, and make each an error or a
// warning, as cluster/config_effect.go does.
var reviewedOptions = map[string]string{
	"cluster.Config": "ID DataDir Listen Advertise Join Moved AutoFinalize NoGossip BootstrapExpect BootstrapAlone " +
		"AwaitBackup Guard Voters StandbysMax Zone Discover RecoverAfter ClusterKey Credentials Logger " +
		"HeartbeatTimeout LeaderPriority SnapshotBytes SnapshotInterval TrailingLogs Internal",
	"lockapi.Options": "TTL Label Require WaitInDeadlocks OnWarning WarnBefore " +
		"OnReport Logger",
	"cluster/fleet.Config": "Peers Discover Key OtherKeys Name Zone LeaderPriority Voters MinReplicas RecoverAfter " +
		"Listen Advertise DataDir ID HeartbeatTimeout ExternalURLs Client Logger",
	"cluster/server.Config": "Node Insecure Protocols RegisterGRPC Hosts ExternalURLs PublicHandler PolicyFile " +
		"AuditFile AuditWriter",
	"internal/serving/mirror.Options":        "URL Publish Guard Hold Follow Logger",
	"lockapi/remote.Options":                 "Spread Cluster TokenFile Logger TLS Credentials Dial",
	"transport.Options":                      "Logger Credentials",
	"internal/serving/access.Options":        "Policy Audit Logger",
	"internal/serving/agent.Options":         "TTL Label Logger",
	"transport.Protocol":                     "Name Prefixes Refusal PlaintextRefusal ALPN",
	"transport/resp.Protocol":                "Password Scripts",
	"transport/resp/internal/script.Options": "Start Logger Panics",
	"transport/rpc.Options":                  "Register",
	"internal/serving/service.Options":       "Status Guard Panics Usage Logger",
	"transport/web.Options":                  "Hosts ExternalURLs",
}

// Every public option has been reviewed, is used by its package, and is not documented as ignored.
func TestNoOptionIsIgnored(t *testing.T) {
	isOptions := regexp.MustCompile(`^([A-Z]\w*)?(Config|Options|Protocol)$`)
	ignored := regexp.MustCompile(`(?i)\bignored\b`)
	used, declared := make(map[string]bool), make(map[string]string)
	for _, f := range sources(t) {
		public := under(f.dir, []string{"cluster", "lockapi", "transport"}) && !strings.Contains(f.dir, "internal")
		if f.test || !public && reviewedOptions[f.dir+".Options"] == "" {
			continue
		}
		for n := range ast.Preorder(f.ast) {
			if selector, is := n.(*ast.SelectorExpr); is {
				used[f.dir+"."+selector.Sel.Name] = true
			}
			spec, is := n.(*ast.TypeSpec)
			if !is || !isOptions.MatchString(spec.Name.Name) {
				continue
			}
			reviewed := strings.Fields(reviewedOptions[f.dir+"."+spec.Name.Name])
			for name, field := range exportedFields(spec) {
				declared[f.dir+"."+name] = f.at(field)
				if !slices.Contains(reviewed, name) || ignored.MatchString(field.Doc.Text()) {
					t.Errorf("%s: %s might be ignored silently: see reviewedOptions", f.at(field), name)
				}
			}
		}
	}
	for name, at := range declared {
		if !used[name] {
			t.Errorf("%s: nothing reads this option", at)
		}
	}
}

// exportedFields returns a type's exported fields by name, if it is a struct.
func exportedFields(spec *ast.TypeSpec) map[string]*ast.Field {
	fields := make(map[string]*ast.Field)
	if s, is := spec.Type.(*ast.StructType); is {
		for _, field := range s.Fields.List {
			for _, name := range field.Names {
				if name.IsExported() {
					fields[name.Name] = field
				}
			}
		}
	}
	return fields
}
