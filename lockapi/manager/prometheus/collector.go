// Package prometheus exports the statistics of a manager.Manager as metrics. It is a separate
// package so that other programs do not depend on Prometheus.
//
//	registry.MustRegister(prometheus.NewCollector(locks))
//
// A manager's metrics have a lock label with the lock's registered name; use sum() for totals. With
// several managers, give each a distinct label through Prometheus's WrapRegistererWith.
package prometheus

import (
	"cmp"
	"reflect"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lockd-io/lockd/lockapi/manager"
)

// A Collector implements prometheus.Collector. It is safe for concurrent use.
type Collector struct {
	manager *manager.Manager
	descs   []*prometheus.Desc // one per field of manager.LockStats
}

var _ prometheus.Collector = (*Collector)(nil)

// NewCollector returns a Collector that reads m's statistics on each scrape.
func NewCollector(m *manager.Manager) *Collector {
	c := &Collector{manager: m}
	for f := range reflect.TypeFor[manager.LockStats]().Fields() {
		name := cmp.Or(f.Tag.Get("gauge"), f.Tag.Get("counter"), f.Tag.Get("histogram"))
		c.descs = append(c.descs, prometheus.NewDesc(name, f.Tag.Get("help"), []string{"lock"}, nil))
	}
	return c
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(to chan<- prometheus.Metric) {
	for name, l := range c.manager.Stats().Locks {
		for i, d := range c.descs {
			switch v := reflect.ValueOf(l).Field(i).Interface().(type) {
			case int:
				to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), name)
			case uint64:
				to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), name)
			case manager.Histogram:
				to <- constHistogram(d, v, name)
			}
		}
	}
}

// constHistogram converts a histogram to cumulative buckets in seconds.
func constHistogram(d *prometheus.Desc, h manager.Histogram, name string) prometheus.Metric {
	buckets, sum := make(map[float64]uint64), uint64(0)
	for i, n := range h.Buckets {
		sum += n
		if bound := h.Bound(i); bound > 0 {
			buckets[bound.Seconds()] = sum
		}
	}
	return prometheus.MustNewConstHistogram(d, sum, h.Sum.Seconds(), buckets, name)
}
