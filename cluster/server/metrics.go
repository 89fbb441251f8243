package server

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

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

// counts returns the server's counts, and for each protocol a struct of the same kind or a
// gatherer.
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

// A gatherer returns finished metrics, as a registry of Prometheus's client does. This package must
// not import that client: it imports expvar, which publishes the host program's command line on
// http.DefaultServeMux.
type gatherer interface {
	Gather() ([]*dto.MetricFamily, error)
}

// metricsHandler serves GET /metrics. It calls read once per request, with the request's context,
// because the jobs that it returns depend on the client's rights.
func metricsHandler(read func(context.Context) []any) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		families, err := gather(read(r.Context()))
		if err != nil {
			http.Error(w, "cannot gather the metrics: "+err.Error(), http.StatusInternalServerError)
			return
		}
		writeMetrics(w, r, families)
	})
}

// gather returns the metrics of the process and of parts, sorted by name. A part's metric replaces
// the process's metric of the same name.
func gather(parts []any) ([]*dto.MetricFamily, error) {
	all := processFamilies()
	for _, part := range parts {
		source, isGatherer := part.(gatherer)
		if !isGatherer {
			all = append(all, familiesOf(part)...)
			continue
		}
		families, err := source.Gather()
		if err != nil {
			return nil, err
		}
		all = append(all, families...)
	}
	byName := make(map[string]*dto.MetricFamily)
	for _, family := range all {
		byName[family.GetName()] = family
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *dto.MetricFamily) int {
		return strings.Compare(a.GetName(), b.GetName())
	}), nil
}

// familiesOf converts a struct such as counts. A metric takes its help from its first field, and is
// omitted if it has no sample.
func familiesOf(part any) []*dto.MetricFamily {
	byName := make(map[string]*dto.MetricFamily)
	all := seriesOf(reflect.TypeOf(part), nil)
	if c, ok := part.(counts); ok && !c.State.Confirmed {
		all = slices.DeleteFunc(all, func(s series) bool { return needsConfirmation(s.name) })
	}
	for _, s := range all {
		family := byName[s.name]
		if family == nil {
			family = &dto.MetricFamily{Name: &s.name, Help: new(helpOf(s.name, s.help)), Type: &s.kind}
			byName[s.name] = family
		}
		family.Metric = append(family.Metric, s.samples(reflect.ValueOf(part).FieldByIndex(s.field))...)
	}
	var families []*dto.MetricFamily
	for _, family := range byName {
		if len(family.Metric) > 0 {
			slices.SortFunc(family.Metric, compareLabels)
			families = append(families, family)
		}
	}
	return families
}

// compareLabels orders the samples of one metric.
func compareLabels(a, b *dto.Metric) int {
	return slices.CompareFunc(a.Label, b.Label, func(a, b *dto.LabelPair) int {
		return strings.Compare(a.GetValue(), b.GetValue())
	})
}

// A series is the time series of one field of counts. Fields of the same metric differ in their
// label value. An array has one series per nonzero element. A map of structs has one for each
// key and field, with the key as the label value.
type series struct {
	name  string
	help  string
	kind  dto.MetricType
	field []int    // index, for FieldByIndex
	inner []int    // for a map, the index within its elements
	label string   // the metric's labels, separated by spaces; "" if it has none
	value []string // of the label; nil for an array, or without a label
}

// element returns the label value of an element of an array, which is indexed by op or by status.
func (s *series) element(i int) string {
	if s.label == "op" {
		return api.Op(i).String()
	}
	return api.Status(i).String()
}

// seriesOf lists the series of t, the struct at index at in counts, recursively.
func seriesOf(t reflect.Type, at []int) (all []series) {
	for f := range t.Fields() {
		s := series{field: append(slices.Clone(at), f.Index...), help: f.Tag.Get("help"), kind: dto.MetricType_GAUGE}
		switch {
		case f.Tag.Get("counter") != "":
			s.kind = dto.MetricType_COUNTER
		case f.Tag.Get("histogram") != "":
			s.kind = dto.MetricType_HISTOGRAM
		}
		tag := cmp.Or(f.Tag.Get("gauge"), f.Tag.Get("counter"), f.Tag.Get("histogram"))
		if f.Type.Kind() == reflect.Map {
			for _, each := range seriesOf(f.Type.Elem(), nil) {
				each.field, each.inner = s.field, each.field
				all = append(all, each)
			}
			continue
		}
		if tag == "" {
			all = append(all, seriesOf(f.Type, s.field)...)
			continue
		}
		name, label, _ := strings.Cut(tag, ",")
		label, value, one := strings.Cut(label, "=")
		s.name, s.label = name, label
		if one {
			s.value = []string{value}
		}
		all = append(all, s)
	}
	return all
}

// A labeled is an element of a slice in counts.
type labeled interface {
	Sample() (value float64, labels []string)
}

// samples converts v, the value of the series' field.
func (s *series) samples(v reflect.Value) (all []*dto.Metric) {
	switch v.Kind() {
	case reflect.Array:
		for i := range v.Len() {
			if n := number(v.Index(i)); n > 0 {
				all = append(all, s.sample(n, s.element(i)))
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			all = append(all, s.sample(number(element.FieldByIndex(s.inner)), key.String()))
		}
	case reflect.Slice:
		for _, element := range v.Seq2() {
			value, labels := element.Interface().(labeled).Sample()
			all = append(all, s.sample(value, labels...))
		}
	default:
		switch h := v.Interface().(type) {
		case admin.Histogram:
			all = append(all, histogramOf(h.Buckets[:], h.Bound, h.Sum.Seconds()))
		case admin.LockHistogram:
			all = append(all, histogramOf(h.Buckets[:], h.Bound, h.SumSeconds))
		default:
			all = append(all, s.sample(number(v), s.value...))
		}
	}
	return all
}

// sample returns a sample of a counter or a gauge. It takes one value for each of the labels.
func (s *series) sample(value float64, labelValues ...string) *dto.Metric {
	m := new(dto.Metric)
	for i, name := range strings.Fields(s.label) {
		m.Label = append(m.Label, &dto.LabelPair{Name: &name, Value: &labelValues[i]})
	}
	slices.SortFunc(m.Label, func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) })
	if s.kind == dto.MetricType_COUNTER {
		m.Counter = &dto.Counter{Value: &value}
	} else {
		m.Gauge = &dto.Gauge{Value: &value}
	}
	return m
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
func histogramOf(each []uint64, boundOf func(int) time.Duration, seconds float64) *dto.Metric {
	var buckets []*dto.Bucket
	var count uint64
	for i, n := range each {
		count += n
		if bound := boundOf(i); bound > 0 {
			buckets = append(buckets, &dto.Bucket{UpperBound: new(bound.Seconds()), CumulativeCount: new(count)})
		}
	}
	return &dto.Metric{Histogram: &dto.Histogram{Bucket: buckets, SampleCount: &count, SampleSum: &seconds}}
}
