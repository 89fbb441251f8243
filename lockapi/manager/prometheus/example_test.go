package prometheus_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"strings"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/lockapi/manager/prometheus"
	_ "github.com/lockd-io/lockd/lockapi/mem" // mem://
)

func ExampleNewCollector() {
	ctx := context.Background()
	service, err := lockapi.Open(ctx, "mem://metrics", lockapi.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer service.Close(ctx)
	locks := manager.New()
	if err := locks.Register("nightly", manager.Service{Client: service}, lockapi.Exclusive("report")); err != nil {
		log.Fatal(err)
	}
	registry := client.NewRegistry()
	registry.MustRegister(prometheus.NewCollector(locks))

	hold, err := locks.Acquire(ctx, "nightly")
	if err != nil {
		log.Fatal(err)
	}
	defer hold.Release(ctx)

	answer := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	for line := range strings.Lines(answer.Body.String()) {
		bucket := strings.Contains(line, "_seconds_bucket") && !strings.Contains(line, `le="4194.304"`)
		if !strings.HasPrefix(line, "#") && !bucket && !strings.Contains(line, "_seconds_sum") {
			fmt.Print(line)
		}
	}
	// Output:
	// lockd_manager_acquisitions_total{lock="nightly"} 1
	// lockd_manager_contentions_total{lock="nightly"} 0
	// lockd_manager_failures_total{lock="nightly"} 0
	// lockd_manager_held{lock="nightly"} 1
	// lockd_manager_hold_seconds_bucket{lock="nightly",le="4194.304"} 0
	// lockd_manager_hold_seconds_count{lock="nightly"} 0
	// lockd_manager_lost_total{lock="nightly"} 0
	// lockd_manager_releases_total{lock="nightly"} 0
	// lockd_manager_timeouts_total{lock="nightly"} 0
	// lockd_manager_wait_seconds_bucket{lock="nightly",le="4194.304"} 1
	// lockd_manager_wait_seconds_count{lock="nightly"} 1
	// lockd_manager_waiting{lock="nightly"} 0
}
