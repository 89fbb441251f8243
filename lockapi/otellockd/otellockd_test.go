package otellockd_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/otellockd"
)

func TestSpansAndMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans, metrics := tracetest.NewSpanRecorder(), sdkmetric.NewManualReader()
		traces := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans))
		hook, err := otellockd.NewHook(otellockd.Options{
			TracerProvider: traces, MeterProvider: sdkmetric.NewMeterProvider(sdkmetric.WithReader(metrics)),
			Group: path.Dir,
		})
		require.NoError(t, err)
		locks := locktest.New(t)
		client := locks.ClientWith(lockapi.Options{OnReport: hook})
		ctx, parent := traces.Tracer("test").Start(t.Context(), "request")

		other, err := locks.Client().Mutex("invoice/17").Acquire(ctx)
		require.NoError(t, err)
		time.AfterFunc(2*time.Second, func() { _ = other.Release(ctx) })
		_, _ = client.Mutex("invoice/17").TryAcquire(ctx)
		_, _ = client.All().Acquire(ctx)
		grant, err := client.Mutex("invoice/17").Acquire(ctx)
		require.NoError(t, err)
		time.Sleep(time.Minute)
		locks.Lose("invoice/17")
		synctest.Wait()

		var got []string
		for _, s := range spans.Ended() {
			require.True(t, s.Parent().Equal(parent.SpanContext()), s.Name()+" has the wrong parent")
			got = append(got, fmt.Sprint(s.Name(), " ", s.EndTime().Sub(s.StartTime()), " ", s.Status().Code, " ",
				format(attribute.NewSet(s.Attributes()...))))
		}
		const invoice = `lockd.group=invoice lockd.names=[invoice/17] `
		token := " lockd.token=" + grant.Token.String()
		wantLines(t, got,
			"lockd.acquire 0s Unset "+invoice+"lockd.outcome=not_acquired lockd.queued=false",
			"lockd.acquire 0s Error lockd.names=[] lockd.outcome=failed lockd.queued=false",
			"lockd.acquire 2s Unset "+invoice+"lockd.outcome=acquired lockd.queued=true"+token,
			"lockd.loss 1m0s Error "+invoice+"lockd.outcome=lost"+token)
		wantLines(t, collect(t, metrics),
			"lockd.acquire.duration 1 0 lockd.group=invoice lockd.outcome=not_acquired lockd.queued=false",
			"lockd.acquire.duration 1 0 lockd.outcome=failed lockd.queued=false",
			"lockd.acquire.duration 1 2 lockd.group=invoice lockd.outcome=acquired lockd.queued=true",
			"lockd.losses 1 lockd.group=invoice lockd.outcome=lost")
	})
}

func TestZeroOptionsWork(t *testing.T) {
	hook, err := otellockd.NewHook(otellockd.Options{})
	require.NoError(t, err)
	_, err = locktest.New(t).ClientWith(lockapi.Options{OnReport: hook}).Mutex("a").Acquire(t.Context())
	require.NoError(t, err)
}

// collect returns a line for each data point, sorted.
func collect(t *testing.T, from sdkmetric.Reader) (lines []string) {
	var all metricdata.ResourceMetrics
	require.NoError(t, from.Collect(t.Context(), &all))
	for _, m := range all.ScopeMetrics[0].Metrics {
		switch data := m.Data.(type) {
		case metricdata.Histogram[float64]:
			for _, p := range data.DataPoints {
				lines = append(lines, fmt.Sprintf("%s %d %g %s", m.Name, p.Count, p.Sum, format(p.Attributes)))
			}
		case metricdata.Sum[int64]:
			for _, p := range data.DataPoints {
				lines = append(lines, fmt.Sprintf("%s %d %s", m.Name, p.Value, format(p.Attributes)))
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func format(set attribute.Set) string {
	var pairs []string
	for _, a := range set.ToSlice() {
		pairs = append(pairs, fmt.Sprint(a.Key, "=", a.Value.AsInterface()))
	}
	return strings.Join(pairs, " ")
}

func wantLines(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
