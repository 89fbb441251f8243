package otellockd_test

import (
	"context"
	"fmt"
	"log"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/mem" // mem://
	"github.com/lockd-io/lockd/lockapi/otellockd"
)

func ExampleNewHook() {
	ctx := context.Background()
	spans := tracetest.NewSpanRecorder() // instead of an exporter
	hook, err := otellockd.NewHook(otellockd.Options{
		TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)),
	})
	if err != nil {
		log.Fatal(err)
	}
	client, err := lockapi.Open(ctx, "mem://example", lockapi.Options{OnReport: hook})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close(ctx)

	err = client.Mutex("invoice/17").Do(ctx, func(context.Context, lockapi.Token) error { return nil })
	fmt.Println(spans.Ended()[0].Name(), err)
	// Output: lockd.acquire <nil>
}
