// Package year runs gocron on a simulated clock, for TestYear in test/external/runtimes. It is in this module
// in order to use the adapter's version of gocron.
package year

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/stretchr/testify/require"
)

func TestFire(t *testing.T) {
	zone, err := time.LoadLocation(os.Getenv("ZONE"))
	require.NoError(t, err)
	fired := func() {
		_, offset := time.Now().In(zone).Zone()
		fmt.Println(time.Now().UnixMilli(), offset)
	}
	for expression := range strings.SplitSeq(os.Getenv("EXPRESSIONS"), "\n") {
		fmt.Println("=", expression)
		synctest.Test(t, func(t *testing.T) {
			sleepUntil(t, "FROM")
			scheduler, err := gocron.NewScheduler(gocron.WithLocation(zone))
			require.NoError(t, err)
			_, err = scheduler.NewJob(gocron.CronJob(expression, false), gocron.NewTask(fired))
			require.NoError(t, err)
			scheduler.Start()
			sleepUntil(t, "TO")
			require.NoError(t, scheduler.Shutdown())
		})
	}
}

func sleepUntil(t *testing.T, variable string) {
	seconds, err := strconv.ParseInt(os.Getenv(variable), 10, 64)
	require.NoError(t, err)
	time.Sleep(time.Until(time.Unix(seconds, 0)))
}
