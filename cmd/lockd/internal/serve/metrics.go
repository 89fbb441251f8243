package serve

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// runtimeMetrics adds the standard go_* and process_* metrics to /metrics. Only a command can link
// their collectors, because the import adds a route to http.DefaultServeMux, which lockd never
// serves but a library's host might.
type runtimeMetrics struct{}

var _ server.Protocol = runtimeMetrics{}

// Start implements server.Protocol.
func (runtimeMetrics) Start(*transport.Port, *host.Host) (host.Extension, error) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector())
	registry.MustRegister(collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return host.Extension{Metrics: func() any { return registry }}, nil
}
