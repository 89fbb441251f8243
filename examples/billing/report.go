package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// scheduleReports runs on every replica.
func scheduleReports(ctx context.Context, client *lockapi.Client) {
	report := client.Mutex("report").WithJob(job.Spec{Schedule: job.Every(10 * time.Second)})
	for range time.Tick(time.Second) {
		err := report.Do(ctx, sendReport)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, lockapi.ErrNotDue) {
			log.Println("no report:", err)
		}
	}
}

// sendReport runs on one replica for each slot.
func sendReport(ctx context.Context, _ lockapi.Token) error {
	log.Println("sending the report for", lockapi.SlotOf(ctx).Format(time.TimeOnly))
	return nil
}
