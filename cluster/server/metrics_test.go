package server

import (
	"context"
	"net/http/httptest"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/etcd"
	"github.com/lockd-io/lockd/transport/resp"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/jobs"
	"github.com/lockd-io/lockd/transport/serving/mirror"
)

// fullCounts has a value for each kind of metric.
func fullCounts(t *testing.T) []any {
	m := admin.Metrics{Leader: true, Term: 3, MachineTime: 1500 * time.Millisecond, TokenLead: time.Second / 4}
	m.Commands[api.OpAcquire], m.Responses[api.StatusOK] = 7, 5
	m.Proposals.Buckets[0], m.Proposals.Buckets[2], m.Proposals.Sum = 2, 1, 3*time.Millisecond
	m.LogWrites.Buckets[len(m.LogWrites.Buckets)-1] = 1
	m.Waits.Buckets[1], m.Holds.SumSeconds = 4, 1e12
	m.Peers = map[string]admin.PeerMetrics{"n2": {RoundTrip: time.Second / 8, Loss: 0.5}}
	mirrored := mirror.Metrics{Up: true, Published: 6}
	s := start(t, Config{Protocols: []Protocol{resp.Protocol{}, etcd.Protocol{}}})
	served := s.counts(s.authorizer.Anonymous("test").Context(t.Context()))
	scripts := reflect.New(reflect.TypeOf(served[1])).Elem() // the type is internal to resp
	scripts.FieldByName("TooLong").SetInt(3)
	own := counts{m, transport.Stats{Accepted: 9, Evicted: 1, Unknown: 2, Refused: 3, Clients: 4},
		time.Unix(1800000000, 0), time.Unix(1900000000, 0),
		diagnose.Counts([]diagnose.Finding{{Check: "disk"}, {Check: "disk"}}),
		[]diagnose.StuckSample{{Name: "ledger", Holder: "web1", Held: time.Minute}},
		jobs.Metrics{Total: 5, NeedAttention: 2, Hidden: 1, ByName: map[string]jobs.Gauges{
			"new":    {Deadline: time.Unix(1700000000, 0)},
			"a\"\nb": {LastSuccess: time.Unix(1600000000, 0), Failures: 3, Running: true, Hung: true},
		}},
		map[string]buildInfo{"v1.2.3": {true}},
		stateCounts{Confirmed: true},
	}
	return []any{own, mirrored, scripts.Interface(), served[2]}
}

func exposition(t *testing.T, full []any) string {
	t.Helper()
	w := httptest.NewRecorder()
	metricsHandler(func(context.Context) []any { return full }).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if w.Code != 200 {
		t.Fatalf("got %d %s; want 200", w.Code, w.Body)
	}
	return w.Body.String()
}

// A metricRow is what docs/reference/metrics.md says of a metric.
type metricRow struct {
	kind, labels string
	experimental bool
}

func documentedMetrics(t *testing.T) map[string]metricRow {
	rows := make(map[string]metricRow)
	page := markdown.Read(t, "../../docs/reference/metrics.md")
	for heading, experimental := range map[string]bool{"Stable metrics": false, "Experimental metrics": true} {
		for _, row := range page.Section(heading).Rows("metric", "type", "labels") {
			for quoted := range strings.SplitSeq(row[0], ", ") {
				name := strings.Trim(quoted, "`")
				require.NotContains(t, rows, name, "want one row for each metric")
				rows[name] = metricRow{kind: row[1], labels: strings.Trim(row[2], "`"), experimental: experimental}
			}
		}
	}
	return rows
}

// docs/reference/metrics.md lists exactly the metrics that are served, with their types and labels.
func TestMetricsAreAsDocumented(t *testing.T) {
	rows := documentedMetrics(t)
	full := fullCounts(t)
	text := exposition(t, full)
	var documented, shown []string
	for name, row := range rows {
		documented = append(documented, name+" "+row.kind)
	}
	for _, line := range regexp.MustCompile("(?m)^# TYPE (lockd_[a-z_]+) ([a-z]+)$").FindAllStringSubmatch(text, -1) {
		shown = append(shown, line[1]+" "+line[2])
	}
	slices.Sort(documented)
	slices.Sort(shown)
	if !slices.Equal(documented, shown) {
		t.Errorf("docs/reference/metrics.md lists\n%s\nand GET /metrics shows\n%s",
			strings.Join(documented, "\n"), strings.Join(shown, "\n"))
	}
	for _, part := range full {
		for _, s := range seriesOf(reflect.TypeOf(part), nil) {
			if s.label != "" && rows[s.name].labels != s.label {
				t.Errorf("docs/reference/metrics.md does not say that %s has the label %s", s.name, s.label)
			}
		}
	}
}

// monitoringQueries returns the files that have the alerts and the dashboard.
func monitoringQueries(t *testing.T) (queries string) {
	for _, name := range []string{"alerts.yaml", "grafana.json"} {
		text, err := os.ReadFile("../../packaging/monitoring/" + name)
		require.NoError(t, err)
		queries += string(text)
	}
	return queries
}

// An embedded node serves the standard metrics that the alerts and the dashboard use.
func TestUsedProcessMetricsAreServed(t *testing.T) {
	used := regexp.MustCompile(`\b(go|process)_\w+`).FindAllString(monitoringQueries(t), -1)
	require.NotEmpty(t, used)
	text := exposition(t, nil)
	for _, name := range used {
		require.Regexp(t, `(?m)^`+name+` [0-9.]*[1-9]`, text, "want a positive value")
	}
	const start = `(?m)^process_start_time_seconds .*`
	require.Contains(t, exposition(t, nil), regexp.MustCompile(start).FindString(text)+"\n", "want a constant")
}

// A metric is stable if an alert or the dashboard uses it. The help and the reference mark all
// others as experimental.
func TestOnlyUsedMetricsAreStable(t *testing.T) {
	queries := monitoringQueries(t)
	var used []string
	for _, m := range regexp.MustCompile(`\b(lockd_\w+?)(_bucket|_sum|_count)?\b`).FindAllStringSubmatch(queries, -1) {
		used = append(used, m[1])
	}
	slices.Sort(used)
	used = slices.Compact(used)
	if !slices.Equal(stableMetrics(), used) {
		t.Errorf("stableMetrics returns %q, want those that packaging/monitoring uses: %q", stableMetrics(), used)
	}
	rows, text := documentedMetrics(t), exposition(t, fullCounts(t))
	for _, m := range regexp.MustCompile(`(?m)^# HELP (lockd_\w+) (.*)`).FindAllStringSubmatch(text, -1) {
		name, want := m[1], !slices.Contains(used, m[1])
		inHelp := strings.HasPrefix(m[2], experimentalMark)
		inPage := rows[name].experimental
		if inHelp != want || inPage != want {
			t.Errorf("%s is experimental in its help: %t, and in metrics.md: %t; want %t", name, inHelp, inPage, want)
		}
	}
}

// A node without a quorum does not report that nothing is held.
func TestUnconfirmedCountsAreOmitted(t *testing.T) {
	full := fullCounts(t)
	own := full[0].(counts)
	own.State = stateCountsOf(admin.Confirmation{})
	text := exposition(t, []any{own})
	for _, present := range []string{"state_confirmed 0", "state_age_seconds +Inf", "job_deadline_timestamp_seconds{"} {
		require.Contains(t, text, "\nlockd_"+present)
	}
	for _, absent := range []string{"grants ", "waiters ", "jobs_needing_attention ", "job_hung{"} {
		require.NotContains(t, text, "\nlockd_"+absent)
	}
}

// Every field is served, in its unit.
func TestMetricsAreAsCounted(t *testing.T) {
	text := exposition(t, fullCounts(t))
	for _, line := range []string{
		"lockd_leader 1", "lockd_ready 0", "lockd_raft_term 3", "lockd_machine_time_seconds 1.5",
		`lockd_commands_total{op="acquire"} 7`, `lockd_responses_total{status="ok"} 5`, `lockd_resent_total{cause="route"} 0`,
		`lockd_proposal_seconds_bucket{le="0.00025"} 2`, `lockd_proposal_seconds_bucket{le="0.001"} 3`,
		"lockd_proposal_seconds_sum 0.003", "lockd_proposal_seconds_count 3",
		"lockd_client_connections 4", "lockd_token_lead_seconds 0.25",
		"lockd_connections_accepted_total 9", `lockd_connections_closed_total{reason="evicted"} 1`,
		`lockd_connections_closed_total{reason="unknown"} 2`, `lockd_connections_closed_total{reason="refused"} 3`,
		`lockd_findings{check="disk",severity="critical"} 2`, `lockd_findings{check="lag",severity="warning"} 0`,
		`lockd_script_workers_ended_total{reason="time"} 3`, "lockd_certificate_expiry_timestamp_seconds 1.8e+09",
		"lockd_mirror_redis_up 1", "lockd_mirror_published_total 6",
		`lockd_log_write_seconds_bucket{le="4.096"} 0`, `lockd_log_write_seconds_bucket{le="+Inf"} 1`,
		`lockd_peer_round_trip_seconds{peer="n2"} 0.125`, `lockd_peer_loss_ratio{peer="n2"} 0.5`,
		`lockd_build_info{version="v1.2.3"} 1`, `lockd_wait_seconds_bucket{le="0.004"} 4`, "lockd_hold_seconds_sum 1e+12",
		"lockd_client_certificate_expiry_timestamp_seconds 1.9e+09",
		`lockd_stuck_lock_held_seconds{holder="web1",name="ledger"} 60`,
		"lockd_jobs 5", "lockd_jobs_needing_attention 2", "lockd_jobs_hidden 1",
		`lockd_job_last_success_timestamp_seconds{name="new"} 0`, `lockd_job_deadline_timestamp_seconds{name="new"} 1.7e+09`,
		`lockd_job_last_success_timestamp_seconds{name="a\"\nb"} 1.6e+09`, `lockd_job_consecutive_failures{name="a\"\nb"} 3`,
		`lockd_job_running{name="a\"\nb"} 1`, `lockd_job_hung{name="a\"\nb"} 1`, `lockd_job_hung{name="new"} 0`,
	} {
		if !strings.Contains(text, "\n"+line+"\n") {
			t.Errorf("not shown: %s", line)
		}
	}
}
