package server

import (
	"time"

	dto "github.com/prometheus/client_model/go"
)

// processStart is when this package was initialized, just after the process started. It is the
// same for every node that the process opens, because an alert counts its changes as crashes.
var processStart = time.Now()

// processFamilies returns the standard process metrics that the alerts and the dashboard in
// packaging/monitoring use. The others are the host program's to export.
func processFamilies() []*dto.MetricFamily {
	families := []*dto.MetricFamily{{
		Name:   new("process_start_time_seconds"),
		Help:   new("Start time of the process since unix epoch in seconds."),
		Type:   new(dto.MetricType_GAUGE),
		Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: new(float64(processStart.UnixMilli()) / 1000)}}},
	}}
	if used, known := cpuTime(); known {
		families = append(families, &dto.MetricFamily{
			Name:   new("process_cpu_seconds_total"),
			Help:   new("Total user and system CPU time spent in seconds."),
			Type:   new(dto.MetricType_COUNTER),
			Metric: []*dto.Metric{{Counter: &dto.Counter{Value: new(used.Seconds())}}},
		})
	}
	return families
}
