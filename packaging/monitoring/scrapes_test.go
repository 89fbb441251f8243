package monitoring

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Prometheus scrapes each node at its own second, so it sees combinations of states that never
// existed. These tests sample a cluster's history in that way. All times are in seconds.
const (
	resolution = 5
	duration   = 45 * 60
	onset      = 10 * 60 // every cluster is healthy until then
	clusters   = 4       // with the same history, but scraped at different seconds
)

// A state is what a node would report. The zero value is a healthy follower.
type state struct {
	leader, down, unready bool
	diskLow, redisDown    bool
	restarts              int
}

// A history changes the states of a healthy cluster, whose first node leads, into those at a time
// since the onset.
type history func(nodes []state, since int)

// rollingRestart restarts one node per period. It is always the leader, which first hands over.
func rollingRestart(period int) history {
	return func(nodes []state, since int) {
		step := since / period
		for i := range min(step+1, len(nodes)) {
			nodes[i].restarts = 1
		}
		if step < len(nodes) {
			nodes[0].leader = false
			nodes[(step+1)%len(nodes)].leader = true
			nodes[step].down = since%period < 10
			nodes[step].unready = since%period < 25
			nodes[step].leader = nodes[step].leader && !nodes[step].unready
		}
	}
}

// intermittent has a fault for 25 of every 65 seconds.
func intermittent(fault func(nodes []state)) history {
	return func(nodes []state, since int) {
		if since%65 < 25 {
			fault(nodes)
		}
	}
}

func TestMaintenanceRaisesNoAlert(t *testing.T) {
	for name, c := range map[string]struct {
		nodes int
		history
	}{
		"a transfer":                {3, func(n []state, _ int) { n[0].leader, n[1].leader = false, true }},
		"a fast rolling restart":    {3, rollingRestart(30)},
		"a slow rolling restart":    {5, rollingRestart(60)},
		"a fleet's rollout":         {12, rollingRestart(35)},
		"a restart of a sole node":  {1, rollingRestart(30)},
		"a restart of mirror Redis": {3, func(n []state, since int) { n[0].redisDown = since < 20 }},
	} {
		t.Run(name, func(t *testing.T) { wantAlerted(t, c.nodes, c.history, ".+", 0) })
	}
}

func TestIntermittentFaultRaisesItsAlert(t *testing.T) {
	for name, c := range map[string]struct {
		alert string
		history
	}{
		"no leader": {"LockdNoLeader", func(nodes []state, since int) {
			for i := range nodes {
				if since%125 < 70 {
					nodes[i] = state{unready: true}
				}
			}
		}},
		"an unreachable node": {"LockdNodeDown", intermittent(func(n []state) { n[1].down = true })},
		"its finding":         {"LockdFinding", func(n []state, since int) { n[1].down = since%1200 < 1080 }},
		"an unready node":     {"LockdCriticalFinding", intermittent(func(n []state) { n[1].unready = true })},
		"a crash loop":        {"LockdNodeDown", func(n []state, since int) { n[1].restarts = since / 300 }},
		"low disk space":      {"LockdDiskLow", intermittent(func(n []state) { n[1].diskLow = true })},
		"no Redis":            {"LockdMirrorDown", intermittent(func(n []state) { n[0].redisDown = true })},
	} {
		t.Run(name, func(t *testing.T) { wantAlerted(t, 3, c.history, c.alert, clusters) })
	}
}

// wantAlerted checks, for each scrape interval, in how many clusters a matching alert ever fires.
func wantAlerted(t *testing.T, nodes int, h history, alerts string, want int) {
	t.Parallel()
	rules, err := filepath.Abs("alerts.yaml")
	require.NoError(t, err)
	var cases strings.Builder
	fmt.Fprintf(&cases, "rule_files: [%q]\nevaluation_interval: 30s\ntests:\n", rules)
	random := rand.New(rand.NewPCG(1, 1))
	for _, interval := range []int{15, 30, 60} {
		fmt.Fprintf(&cases, "- name: every %d s\n  interval: %ds\n  input_series:\n", interval, resolution)
		for cluster := range clusters {
			for node := range nodes {
				offset := random.IntN(interval/resolution) * resolution
				for metric, values := range scrapes(nodes, h, node, interval, offset) {
					fmt.Fprintf(&cases, "  - {series: '%sjob=\"c%d\", instance=\"n%d\"}', values: %s}\n",
						metric, cluster, node, strings.Join(values, " "))
				}
			}
		}
		fired := fmt.Sprintf(`max_over_time(ALERTS{alertstate="firing", alertname=~%q}[%ds])`, alerts, duration)
		fmt.Fprintf(&cases, "  promql_expr_test:\n  - expr: count(group by (job) (%s)) or vector(0)\n", fired)
		fmt.Fprintf(&cases, "    eval_time: %ds\n    exp_samples: [{labels: '{}', value: %d}]\n", duration, want)
	}
	file := filepath.Join(t.TempDir(), "cases.yaml")
	require.NoError(t, os.WriteFile(file, []byte(cases.String()), 0o600))
	runCases(t, file)
}

// scrapes returns one node's series in promtool's notation.
func scrapes(nodes int, h history, node, interval, offset int) map[string][]string {
	series := make(map[string][]string)
	for now := 0; now <= duration; now += resolution {
		states := make([]state, nodes)
		states[0].leader = true
		if now >= onset {
			h(states, now-onset)
		}
		for metric, value := range metrics(states, states[node]) {
			sample := fmt.Sprint(value)
			if now%interval != offset {
				sample = "_"
			} else if states[node].down && metric != "up{" {
				sample = "stale"
			}
			series[metric] = append(series[metric], sample)
		}
	}
	return series
}

// metrics returns a node's values. The keys lack the target's labels and the closing brace.
func metrics(all []state, own state) map[string]int {
	number := map[bool]int{true: 1}
	down, unready := 0, 0
	for _, s := range all {
		down += number[s.down]
		unready += number[s.unready && !s.down]
	}
	return map[string]int{
		"up{":                         number[!own.down],
		"process_start_time_seconds{": own.restarts,
		"lockd_leader{":               number[own.leader],
		"lockd_ready{":                number[!own.unready],
		"lockd_disk_low{":             number[own.diskLow],
		"lockd_mirror_redis_up{":      number[!own.redisDown],

		`lockd_findings{check="down", severity="warning", `:       down,
		`lockd_findings{check="readiness", severity="critical", `: unready,
	}
}
