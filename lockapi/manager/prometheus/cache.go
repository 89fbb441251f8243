package prometheus

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lockd-io/lockd/lockapi"
)

// A CacheCollector exports a client's lockapi.CacheStats. It implements prometheus.Collector, and
// is safe for concurrent use.
type CacheCollector struct {
	client                         *lockapi.Client
	cached, localAcquires, recalls *prometheus.Desc
}

var _ prometheus.Collector = (*CacheCollector)(nil)

// NewCacheCollector returns a CacheCollector that reads the client's statistics on each scrape. Its
// metrics have no labels.
func NewCacheCollector(client *lockapi.Client) *CacheCollector {
	desc := func(name, help string) *prometheus.Desc { return prometheus.NewDesc(name, help, nil, nil) }
	return &CacheCollector{
		client:        client,
		cached:        desc("lockd_client_cached_grants", "Grants in this client's cache, in use or not."),
		localAcquires: desc("lockd_client_local_acquires_total", "Acquires that were served from the cache."),
		recalls:       desc("lockd_client_recalls_total", "Grants of this client that were recalled."),
	}
}

// Describe implements prometheus.Collector.
func (c *CacheCollector) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, to) }

// Collect implements prometheus.Collector.
func (c *CacheCollector) Collect(to chan<- prometheus.Metric) {
	s := c.client.CacheStats()
	to <- prometheus.MustNewConstMetric(c.cached, prometheus.GaugeValue, float64(s.Cached))
	to <- prometheus.MustNewConstMetric(c.localAcquires, prometheus.CounterValue, float64(s.LocalAcquires))
	to <- prometheus.MustNewConstMetric(c.recalls, prometheus.CounterValue, float64(s.Recalls))
}
