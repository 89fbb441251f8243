package server

import (
	"cmp"
	"context"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/jobs"
)

// counts holds the counters of a node and its port. Struct tags name each field's metric, so that
// their packages need not depend on Prometheus.
type counts struct {
	admin.Metrics
	Port transport.Stats
	// zero without TLS
	Until time.Time `gauge:"lockd_certificate_expiry_timestamp_seconds" help:"Earliest expiry in this node's certificate chain."`
	// zero if no client uses a certificate
	ClientsUntil time.Time `gauge:"lockd_client_certificate_expiry_timestamp_seconds" help:"Earliest expiry among the certificates that the cluster's clients use."`

	Findings []diagnose.Count `gauge:"lockd_findings,check severity" help:"Current findings of each check, as this node sees the cluster."`

	Stuck []diagnose.StuckSample `gauge:"lockd_stuck_lock_held_seconds,name holder" help:"How long a stuck lock has been held. At most 20 locks, among those that this client may read."`

	Jobs jobs.Metrics

	Build map[string]buildInfo // has one key, the version

	State stateCounts
}

type buildInfo struct {
	Running bool `gauge:"lockd_build_info,version" help:"Always 1. The label is this node's version."`
}

// counts returns the server's counts, and each protocol's struct of the same kind.
func (s *Server) counts(ctx context.Context) []any {
	state := stateCountsOf(s.node.Serving().Confirmation(ctx)) // before the state is read
	c := counts{Metrics: s.node.Admin().Metrics(), Port: s.port.Stats(), State: state}
	// An unresponsive member must not delay a scrape, which then gets the previous poll.
	survey := s.monitor.Survey(5*time.Second, 250*time.Millisecond)
	c.Findings, c.ClientsUntil = diagnose.Counts(survey.Findings()), survey.ClientExpiry()
	c.Stuck = survey.StuckSamples(access.From(ctx))
	c.Jobs = s.host.Service.Jobs.Metrics(ctx, access.From(ctx))
	status, _ := s.node.Admin().Status(ctx) // never fails
	c.Build = map[string]buildInfo{status.Condition.Build: {Running: true}}
	if own := s.port.Credentials(); own != nil {
		c.Until = own.Until()
	}
	all := []any{c}
	for _, e := range s.host.Extensions {
		if e.Metrics != nil {
			all = append(all, e.Metrics())
		}
	}
	return all
}

// metricsHandler serves GET /metrics: the server's counters, plus the Go runtime's and the
// process's. It calls read once per request, with the request's context, because the jobs that it
// returns depend on the client's rights.
func metricsHandler(read func(context.Context) []any) http.Handler {
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := prometheus.NewRegistry()
		for _, now := range read(r.Context()) {
			all := seriesOf(reflect.TypeOf(now), nil, make(map[string]*prometheus.Desc))
			if c, ok := now.(counts); ok && !c.State.Confirmed {
				all = slices.DeleteFunc(all, func(s series) bool { return needsConfirmation(s.name) })
			}
			node.MustRegister(nodeCollector{now, all})
		}
		promhttp.HandlerFor(prometheus.Gatherers{node, process}, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}

// A series is the time series of one field of counts. Fields of the same metric differ in their
// label value. An array has one series per nonzero element. A map of structs has one for each
// key and field, with the key as the label value.
type series struct {
	name  string
	field []int // index, for FieldByIndex
	inner []int // for a map, the index within its elements
	desc  *prometheus.Desc
	kind  prometheus.ValueType // unless it is a histogram
	label string               // of the metric; "" if it has none
	value []string             // of the label; nil for an array, or without a label
}

// element returns the label value of an element of an array, which is indexed by op or by status.
func (s *series) element(i int) string {
	if s.label == "op" {
		return api.Op(i).String()
	}
	return api.Status(i).String()
}

// seriesOf lists the series of t, the struct at index at in counts, recursively. A metric takes its
// help from its first field.
func seriesOf(t reflect.Type, at []int, descs map[string]*prometheus.Desc) (all []series) {
	for f := range t.Fields() {
		s := series{field: append(slices.Clone(at), f.Index...), kind: prometheus.GaugeValue}
		if f.Tag.Get("counter") != "" {
			s.kind = prometheus.CounterValue
		}
		tag := cmp.Or(f.Tag.Get("gauge"), f.Tag.Get("counter"), f.Tag.Get("histogram"))
		if f.Type.Kind() == reflect.Map {
			for _, each := range seriesOf(f.Type.Elem(), nil, descs) {
				each.field, each.inner = s.field, each.field
				all = append(all, each)
			}
			continue
		}
		if tag == "" {
			all = append(all, seriesOf(f.Type, s.field, descs)...)
			continue
		}
		name, label, _ := strings.Cut(tag, ",")
		label, value, one := strings.Cut(label, "=")
		s.name, s.label = name, label
		if one {
			s.value = []string{value}
		}
		if descs[name] == nil {
			descs[name] = prometheus.NewDesc(name, helpOf(name, f.Tag.Get("help")), strings.Fields(label), nil)
		}
		s.desc = descs[name]
		all = append(all, s)
	}
	return all
}

// A labeled is an element of a slice in counts.
type labeled interface {
	Sample() (value float64, labels []string)
}

type nodeCollector struct {
	now any
	all []series
}

func (c nodeCollector) Describe(to chan<- *prometheus.Desc) {
	for _, s := range c.all {
		to <- s.desc
	}
}

func (c nodeCollector) Collect(to chan<- prometheus.Metric) {
	now := reflect.ValueOf(c.now)
	for _, s := range c.all {
		switch v := now.FieldByIndex(s.field); v.Kind() {
		case reflect.Array:
			for i := range v.Len() {
				if n := number(v.Index(i)); n > 0 {
					to <- prometheus.MustNewConstMetric(s.desc, s.kind, n, s.element(i))
				}
			}
		case reflect.Map:
			for key, element := range v.Seq2() {
				to <- prometheus.MustNewConstMetric(s.desc, s.kind, number(element.FieldByIndex(s.inner)), key.String())
			}
		case reflect.Slice:
			for _, element := range v.Seq2() {
				value, labels := element.Interface().(labeled).Sample()
				to <- prometheus.MustNewConstMetric(s.desc, s.kind, value, labels...)
			}
		default:
			switch h := v.Interface().(type) {
			case admin.Histogram:
				to <- histogramOf(s.desc, h.Buckets[:], h.Bound, h.Sum.Seconds())
			case admin.LockHistogram:
				to <- histogramOf(s.desc, h.Buckets[:], h.Bound, h.SumSeconds)
			default:
				to <- prometheus.MustNewConstMetric(s.desc, s.kind, number(v), s.value...)
			}
		}
	}
}

// number converts a field to a sample: times to seconds, and true to 1.
func number(v reflect.Value) float64 {
	switch x := v.Interface().(type) {
	case float64:
		return x
	case time.Duration:
		return x.Seconds()
	case time.Time:
		if x.IsZero() {
			return 0
		}
		return float64(x.Unix())
	case bool:
		if x {
			return 1
		}
		return 0
	}
	if v.CanInt() {
		return float64(v.Int())
	}
	return float64(v.Uint())
}

// histogramOf converts a histogram to cumulative buckets in seconds, for Prometheus.
func histogramOf(d *prometheus.Desc, each []uint64, boundOf func(int) time.Duration, seconds float64,
) prometheus.Metric {
	buckets, sum := make(map[float64]uint64), uint64(0)
	for i, n := range each {
		sum += n
		if bound := boundOf(i); bound > 0 {
			buckets[bound.Seconds()] = sum
		}
	}
	return prometheus.MustNewConstHistogram(d, sum, seconds, buckets)
}
