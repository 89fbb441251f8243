// Package monitoring checks the alerts and the dashboard: Prometheus can parse every expression,
// lockd exports the metrics, and the right alerts fire.
package monitoring

import (
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql/parser"
)

// check parses an expression and looks up its metrics in docs/reference/metrics.md, which another
// test compares with a running node.
func check(t *testing.T, known, expression string) {
	t.Helper()
	expression = strings.ReplaceAll(expression, "$__rate_interval", "1m")
	tree, err := parser.NewParser(parser.Options{}).ParseExpr(expression)
	if err != nil {
		t.Errorf("%s: got %v; want no error", expression, err)
		return
	}
	parser.Inspect(tree, func(node parser.Node, _ []parser.Node) error {
		selector, is := node.(*parser.VectorSelector)
		if !is {
			return nil
		}
		name := strings.TrimSuffix(selector.Name, "_bucket")
		if !strings.Contains(known, "`"+name+"`") && !regexp.MustCompile(`^(up|process_|lockd:)`).MatchString(name) {
			t.Errorf("%s: there is no metric %s", expression, name)
		}
		return nil
	})
}

func read(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestAlerts(t *testing.T) {
	known := string(read(t, "../../docs/reference/metrics.md"))
	cases := string(read(t, "alerts_test.yaml"))
	groups, errs := rulefmt.Parse(read(t, "alerts.yaml"), false, model.UTF8Validation, parser.NewParser(parser.Options{}),
		slog.New(slog.DiscardHandler))
	for _, err := range errs {
		t.Error(err)
	}
	for _, group := range groups.Groups {
		for _, rule := range group.Rules {
			check(t, known, rule.Expr)
			if rule.Alert != "" && !strings.Contains(cases, `"`+rule.Alert+`"`) {
				t.Errorf("no case in alerts_test.yaml fires %s", rule.Alert)
			}
		}
	}
}

func TestAlertsFire(t *testing.T) { runCases(t, "alerts_test.yaml") }

// runCases runs a file of rule tests.
func runCases(t *testing.T, file string) {
	t.Helper()
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Fatalf("%v: run .ci/deps prometheus, and add ~/.cache/lockd-clients/prometheus/usr/bin to PATH", err)
	}
	if out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("got %v\n%s\nwant no error", err, out)
	}
}

func TestDashboard(t *testing.T) {
	known := string(read(t, "../../docs/reference/metrics.md"))
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(read(t, "grafana.json"), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("got %v, %v; want some panels", len(dashboard.Panels), err)
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			check(t, known, target.Expr)
			if !strings.Contains(target.Expr, `job="$job"`) {
				t.Errorf("%s mixes all clusters", panel.Title)
			}
		}
	}
}
