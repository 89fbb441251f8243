// Package otellockd turns a client's reports into OpenTelemetry spans and metrics. It is a separate
// module, so that other programs do not depend on OpenTelemetry.
//
//	hook, err := otellockd.NewHook(otellockd.Options{})
//	if err != nil { ... }
//	client, err := lockapi.Open(ctx, "", lockapi.Options{OnReport: hook})
//
// # Spans
//
// Each acquire is a span named lockd.acquire. Each loss is a span named lockd.loss, which lasts
// from the grant until the loss. Both are children of the span in the acquire's context, and have
// the attributes lockd.names and lockd.outcome, and lockd.token if there was a grant. An acquire
// also has lockd.queued. The outcomes failed and lost set the status to Error; not_acquired does
// not, because contention is normal.
//
// # Metrics
//
//   - lockd.acquire.duration is a histogram of waits in seconds, by lockd.outcome and lockd.queued.
//   - lockd.losses counts lost grants.
//
// Metrics omit lock names, because their number is often unbounded: see Options.Group.
package otellockd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/lockd-io/lockd/lockapi"
)

// scope is the instrumentation scope of the spans and metrics.
const scope = "github.com/lockd-io/lockd/lockapi/otellockd"

// Options configure a hook. The zero value is ready to use.
type Options struct {
	// TracerProvider creates the spans. If it is nil, the global provider does.
	TracerProvider trace.TracerProvider
	// MeterProvider records the metrics. If it is nil, the global provider does.
	MeterProvider metric.MeterProvider
	// Group, if set, maps the first lock's name to the metrics' attribute lockd.group, such as
	// "invoice/17" to "invoice". It must have few distinct results, and be safe for concurrent use.
	Group func(name string) string
}

// NewHook returns a function for lockapi.Options.OnReport. Several clients can share it. The error
// is the meter provider's.
func NewHook(o Options) (func(context.Context, lockapi.Report), error) {
	if o.TracerProvider == nil {
		o.TracerProvider = otel.GetTracerProvider()
	}
	if o.MeterProvider == nil {
		o.MeterProvider = otel.GetMeterProvider()
	}
	meter := o.MeterProvider.Meter(scope)
	waits, waitsErr := meter.Float64Histogram("lockd.acquire.duration",
		metric.WithUnit("s"), metric.WithDescription("Time from the call of an acquire until its outcome."),
		// The default bounds are meant for milliseconds.
		metric.WithExplicitBucketBoundaries(0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60, 300, 3600))
	losses, lossesErr := meter.Int64Counter("lockd.losses",
		metric.WithUnit("{grant}"), metric.WithDescription("Grants that were lost, even if only during an outage."))
	if err := errors.Join(waitsErr, lossesErr); err != nil {
		return nil, fmt.Errorf("otellockd: create metrics: %w", err)
	}
	h := &hook{o.TracerProvider.Tracer(scope), waits, losses, o.Group}
	return h.report, nil
}

type hook struct {
	tracer trace.Tracer
	waits  metric.Float64Histogram
	losses metric.Int64Counter
	group  func(string) string
}

func (h *hook) report(ctx context.Context, r lockapi.Report) {
	attributes := []attribute.KeyValue{attribute.String("lockd.outcome", string(r.Outcome))}
	if h.group != nil && len(r.Names) > 0 {
		attributes = append(attributes, attribute.String("lockd.group", h.group(r.Names[0])))
	}
	if r.Outcome == lockapi.OutcomeLost {
		h.losses.Add(ctx, 1, metric.WithAttributes(attributes...))
		h.addSpan(ctx, "lockd.loss", r.Held, r, attributes)
		return
	}
	attributes = append(attributes, attribute.Bool("lockd.queued", r.Queued))
	h.waits.Record(ctx, r.Wait.Seconds(), metric.WithAttributes(attributes...))
	h.addSpan(ctx, "lockd.acquire", r.Wait, r, attributes)
}

// addSpan records a span that ends now.
func (h *hook) addSpan(
	ctx context.Context, name string, lasted time.Duration, r lockapi.Report, attributes []attribute.KeyValue,
) {
	end := time.Now()
	attributes = append(attributes, attribute.StringSlice("lockd.names", r.Names))
	if r.Token != 0 { // a string, because a token can exceed 2^53
		attributes = append(attributes, attribute.Stringer("lockd.token", r.Token))
	}
	_, span := h.tracer.Start(ctx, name, trace.WithTimestamp(end.Add(-lasted)), trace.WithAttributes(attributes...))
	if r.Outcome == lockapi.OutcomeFailed || r.Outcome == lockapi.OutcomeLost {
		span.SetStatus(codes.Error, r.Err.Error())
	}
	span.End(trace.WithTimestamp(end))
}
