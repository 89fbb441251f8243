package server

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
)

// Prometheus's client accepts the metrics as consistent, and would respond with the same bytes.
func TestMetricsAreWrittenAsByPrometheus(t *testing.T) {
	families, err := gather(fullCounts(t))
	require.NoError(t, err)
	copies := prometheus.GathererFunc(func() (all []*dto.MetricFamily, _ error) {
		for _, family := range families {
			all = append(all, proto.CloneOf(family)) // Gatherers checks them, and sorts them in place
		}
		return all, nil
	})
	reference := promhttp.HandlerFor(prometheus.Gatherers{copies}, promhttp.HandlerOpts{})
	compare := func(target string, header http.Header) {
		t.Helper()
		r := httptest.NewRequest("GET", target, nil)
		r.Header = header
		want, got := httptest.NewRecorder(), httptest.NewRecorder()
		reference.ServeHTTP(want, r)
		require.Equal(t, http.StatusOK, want.Code, want.Body.String())
		writeMetrics(got, r, families)
		require.Equal(t, want.Header(), got.Header(), "%s with %v", target, header)
		require.Equal(t, want.Body.String(), got.Body.String(), "%s with %v", target, header)
	}
	for _, query := range []string{"", "name[]=lockd_ready&name[]=lockd_leader", "name[]=unknown"} {
		compare("/metrics?"+query, nil)
	}
	for _, accept := range []string{
		"*/*", "text/html", "text/plain;version=1.0.0;escaping=allow-utf-8",
		"application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5",
		"application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited",
	} {
		compare("/metrics", http.Header{"Accept": {accept}})
	}
	for _, encodings := range [][]string{
		{""}, {"gzip"}, {"br", "gzip"}, {"deflate, gzip, zstd"}, {"zstd"}, {"*"}, {"gzip, identity"}, {"gzip;q=0"},
		{"gzip; q=0.5"}, {"gzip;q=0.5, identity"}, {"gzip, *;q=0.1"}, {"identity;q=0"}, {"gzip;q=high"}, {";"},
	} {
		compare("/metrics", http.Header{"Accept-Encoding": encodings})
	}
}

// A protocol's registry adds metrics, and replaces the node's own metrics of the process.
func TestGatheredMetricsAreServed(t *testing.T) {
	registry := prometheus.NewRegistry()
	for _, name := range []string{"go_goroutines", "process_start_time_seconds"} {
		registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name}, func() float64 { return 7 }))
	}
	text := exposition(t, []any{registry})
	require.Contains(t, text, "\ngo_goroutines 7\n")
	require.Contains(t, text, "\nprocess_start_time_seconds 7\n")
	require.Equal(t, 1, strings.Count(text, "\nprocess_start_time_seconds "))

	broken := errors.New("broken")
	_, err := gather([]any{prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return nil, broken })})
	require.ErrorIs(t, err, broken)
}
